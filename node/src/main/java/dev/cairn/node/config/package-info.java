/// What a node is to do ([NodeConfig], [Setting]), and what it keeps between its starts ([StateDirectory]). Nothing here opens a volume.
package dev.cairn.node.config;
