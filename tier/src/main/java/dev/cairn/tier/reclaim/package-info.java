/// Gives space back: [ReleaseRules] decide which blocks leave the volume, and [Deletion] which objects leave the store.
package dev.cairn.tier.reclaim;
