/// The ways in which a node has its devices: owned, a pair, served, or under overlays. Start at [NodeDevices].
package dev.cairn.node.layout;
