/// Compares two states of a volume without walking the tree: docs/design/snapshots.md. Start at [TreeDiff].
package dev.cairn.filesystem.diff;
