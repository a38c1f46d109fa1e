/// Units, readiness and shutdown under systemd. Start at [BootUnit].
package dev.cairn.node.systemd;
