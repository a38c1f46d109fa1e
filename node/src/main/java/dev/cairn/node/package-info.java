/// The wiring of the node JAR. [Main] starts either [Commands] or a [NodeRunner].
///
/// Start at [Node], which opens HTTP, the volume, the heartbeat and the mount in that order. Each other job has a package, and
/// section 2 of docs/architecture.md shows their order.
package dev.cairn.node;
