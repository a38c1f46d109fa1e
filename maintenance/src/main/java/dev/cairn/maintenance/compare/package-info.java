/// Proves that two trees are equal, for `cairn compare` and `cairn mirror verify`.
///
/// A [TreeScan] reads one tree in the order of [TreePaths], and a [Comparison] merges two such streams. So one of them may come from
/// another machine.
package dev.cairn.maintenance.compare;
