/// Keeps and changes the volume's secret: docs/design/secret.md. Start at [SecretKeeper].
package dev.cairn.node.secret;
