/// Rebuilds a lost volume, or the lost inodes of a damaged one, from the catalogue in a store.
package dev.cairn.tier.restore;
