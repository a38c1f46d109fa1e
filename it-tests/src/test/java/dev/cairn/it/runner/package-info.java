/// What `./test` runs after the build: docs/design/testing.md.
///
/// [Suite] carries out a [Plan] of [Job]s, two at a time. Each job is a JVM of its own that runs [Fork], which leaves [Outcome]s for the
/// [Report].
package dev.cairn.it.runner;
