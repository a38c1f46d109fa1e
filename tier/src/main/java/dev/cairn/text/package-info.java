/// Values as people and scripts read and write them: sizes, numbers, JSON, configuration files and the reasons of errors.
/// The tiers, the node and its commands use these classes.
package dev.cairn.text;
