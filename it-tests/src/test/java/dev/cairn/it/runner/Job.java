package dev.cairn.it.runner;

import java.util.List;

/// Tests that run in one JVM, with one log.
///
/// @param name       is unique in a plan, and is also the name of the log
/// @param selectors  full names of classes, each perhaps with `#` and a pattern for its methods
/// @param properties `-D` arguments that only this job has
record Job(String module, String name, List<String> selectors, List<String> properties, Kind kind) {
    enum Kind {
        /// It changes or measures the whole machine, so only deterministic and background jobs may run beside it.
        EXCLUSIVE,
        /// It starts no node, and its result does not depend on timing.
        DETERMINISTIC,
        /// It only computes, and has no timeout of its own. So it can live on the CPU time that the other jobs leave.
        BACKGROUND,
        /// It keeps a cluster for minutes. Such jobs take turns, because the heartbeats of two clusters leave little CPU time for work.
        CLUSTER,
        ORDINARY
    }

    static final String SEARCH = "search";

    boolean searches() {
        return name.equals(SEARCH);
    }
}
