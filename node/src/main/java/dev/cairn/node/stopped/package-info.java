/// Reads, checks and changes a volume that no node runs. Start at [DiskSet] and [StoppedVolume].
package dev.cairn.node.stopped;
