/// Plans the repair of a damaged volume. Start at [Repair]; docs/internals/repair.md has the design.
package dev.cairn.filesystem.repair;
