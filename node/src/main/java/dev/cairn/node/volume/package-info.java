/// A running volume on this node: [LocalVolume] joins the devices with the server, and [LocalMount] adds the kernel.
package dev.cairn.node.volume;
