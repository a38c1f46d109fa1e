/// Plans the repair of a damaged volume. Start at [Repair]; docs/design/repair.md has the design.
package dev.cairn.filesystem.repair;
