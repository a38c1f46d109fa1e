package dev.cairn.it.runner;

import java.util.List;

/// Tests that run in one JVM, with one log.
///
/// @param name       is unique in a plan, and is also the name of the log
/// @param selectors  full names of classes, each perhaps with `#` and a pattern for its methods
/// @param properties `-D` arguments that only this job has
/// @param exclusive  whether the job needs the machine for itself
record Job(String module, String name, List<String> selectors, List<String> properties, boolean exclusive) {}
