/// Uncommitted items in memory: an [ItemTable] for each transaction, and the [MergedCursor] that lays tables over the runs.
package dev.cairn.transaction.table;
