/// Commands for contents that live elsewhere: tiers, undelete, and the steps that an archive of your own needs.
/// Start at [ReleaseCommand] and [TierCommand].
package dev.cairn.node.cli.archive;
