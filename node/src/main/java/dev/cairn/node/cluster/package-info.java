/// The whole cluster for an operator. [ClusterView] joins what the nodes and the server say, and [ClusterMetrics] turns the result
/// into series. Nothing here decides anything about the volume.
package dev.cairn.node.cluster;
