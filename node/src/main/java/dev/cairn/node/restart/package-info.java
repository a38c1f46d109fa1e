/// Hands the mount over to a new program in the same process: docs/design/restart.md. Start at [Restart].
package dev.cairn.node.restart;
