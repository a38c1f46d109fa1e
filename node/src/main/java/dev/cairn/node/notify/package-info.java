/// Tells the log and the operator when a condition begins and ends, and keeps the recent events.
///
/// Start at [Notifier] and [EventLog].
package dev.cairn.node.notify;
