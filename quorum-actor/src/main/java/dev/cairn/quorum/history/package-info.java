/// The histories of a volume. Start at [HistoryRule], which decides whether a disk may be written; docs/design/histories.md has the design.
package dev.cairn.quorum.history;
