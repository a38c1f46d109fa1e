/// Tiers keep copies of files outside the volume. See docs/internals/tier.md.
package dev.cairn.tier;
