/// What a running node observes, and exchanges with the other nodes each second. Start at [ClusterWatch].
package dev.cairn.node.heartbeat;
