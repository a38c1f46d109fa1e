/// The HTTP port, and the operator's commands for a whole volume. Start at [AdminHttp].
package dev.cairn.node.admin;
