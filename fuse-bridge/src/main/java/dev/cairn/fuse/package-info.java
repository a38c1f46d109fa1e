/// The kernel's FUSE protocol, spoken directly by java.lang.foreign, over `/dev/fuse` or io_uring: no JNI, no libfuse. Requests of
/// the kernel become operations for the mount's coordinator, and their results become replies.
///
/// Start at [dev.cairn.fuse.mount.FuseSession]. Each package knows only those behind it:
///
///     mount      mounting, options, the session
///     admin      the requests of the command line
///     calls      what each request does
///     cache      what the kernel has cached, and keeping that true
///     transport  /dev/fuse and io_uring: how requests come, and replies and notices go
///     wire       the protocol as bytes
///
/// What is known about the kernel's side, with measurements, is in `docs/design/fuse-facts.md`.
package dev.cairn.fuse;
