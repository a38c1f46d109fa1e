/// What the programs that use a mounted volume share: commands, tier agents and the scrub. Nothing here knows the node.
package dev.cairn.node.client;
