/// Commands that make volumes, start and stop nodes, and give a running node orders over its HTTP port ([NodeClient]).
/// Start at [UpCommand]; [MountArguments] reads `mount -o`.
package dev.cairn.node.cli.nodes;
