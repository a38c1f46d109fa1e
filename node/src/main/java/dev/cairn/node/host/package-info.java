/// The machine around a node: its system disk, the log, the bare mount point, and what the system's tools say of the disks.
///
/// Start at [HostMonitor]. [BindWatch] and [Rebinder] look after the bind mounts that other programs and containers have of the volume.
package dev.cairn.node.host;
