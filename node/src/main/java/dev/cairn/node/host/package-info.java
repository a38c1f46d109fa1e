/// The machine around a node: its system disk, the log, the bare mount point, and what the system's tools say of the disks.
///
/// Start at [HostMonitor].
package dev.cairn.node.host;
