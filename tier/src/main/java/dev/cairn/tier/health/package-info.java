/// Judges a tier by its results, from what the volume says. Start at [Backlog].
package dev.cairn.tier.health;
