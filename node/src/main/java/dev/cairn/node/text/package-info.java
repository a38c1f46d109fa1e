/// Values as people and scripts read and write them: sizes, numbers, JSON, configuration files, the reasons of errors.
/// The node, its commands and the tiers use these classes; they use no other part of the module but `trust`.
package dev.cairn.node.text;
