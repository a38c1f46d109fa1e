package dev.cairn.it.runner;

import java.util.List;

/// Tests that run in one JVM, with one log. The linter and the recording of the AOT caches are jobs too.
///
/// @param name       is unique in a plan, and is also the name of the log
/// @param selectors  full names of classes, each perhaps with `#` and a pattern for its methods
/// @param properties `-D` arguments that only this job has
/// @param optimised  whether the JVM has the optimising compiler
record Job(String module, String name, List<String> selectors, Part part, List<String> properties, Kind kind, boolean optimised) {
    enum Kind {
        /// It changes or measures the whole machine, so only one deterministic job may run beside it.
        EXCLUSIVE,
        /// It starts no node, and its result does not depend on timing.
        DETERMINISTIC,
        /// It keeps a cluster for minutes. At most two such jobs run at once, because heartbeats leave little CPU time for work.
        CLUSTER,
        ORDINARY
    }

    /// Which tests of the selected classes run.
    enum Part {
        QUICK, SLOW, WHOLE
    }

    static final String SEARCH = "search";
    static final Job LINT = new Job(".", "lint", List.of(), Part.WHOLE, List.of(), Kind.DETERMINISTIC);
    /// The training run mounts volumes, and later nodes start faster for it.
    static final Job CACHES = new Job(".", "caches", List.of(), Part.WHOLE, List.of(), Kind.EXCLUSIVE);

    Job(String module, String name, List<String> selectors, Part part, List<String> properties, Kind kind) {
        this(module, name, selectors, part, properties, kind, false);
    }

    boolean searches() {
        return name.equals(SEARCH);
    }
}
