/// A seeded test in which all features meet: real nodes and kernel mounts, compared with a [Model] in memory.
///
/// Start at [Steps], which lists every kind of step. [StressTest] shuffles them and plays them on a [Run].
/// docs/design/stress-test.md says how to run it and how to add a kind.
package dev.cairn.it.stress;
