/// Proves that two trees are equal, for `cairn compare` and `cairn mirror verify`.
///
/// A [TreeScan] reads one tree in sorted order, and a [Comparison] merges two such streams. So one of them may come from another machine.
package dev.cairn.trees.compare;
