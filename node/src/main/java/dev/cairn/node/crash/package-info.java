/// Notices that a node's last run has ended without a clean stop, and tells the operator when, why, and what may be lost.
///
/// Start at [CrashWatch], the running node's part. [RunFile] is the record that a crash leaves, [Autopsy] finds the cause, and
/// [Crashes] makes the conditions.
package dev.cairn.node.crash;
