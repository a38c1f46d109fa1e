/// Commands that ask a mount about files, changes and space, or set limits, retention and snapshots.
/// Start at [StatCommand].
package dev.cairn.node.cli.files;
