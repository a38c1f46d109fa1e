/// The tools of programs that read or write whole trees through the kernel.
///
/// [TreeWalk] visits a tree in the order of [TreePaths], and [ConfinedTree] resolves paths that somebody else has named. [SpillMap] and
/// [Pipeline] keep the memory of such a program bounded.
package dev.cairn.trees.tree;
