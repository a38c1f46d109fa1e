/// Tells the log and the operator when a condition begins and ends.
///
/// Start at [Notifier].
package dev.cairn.node.notify;
