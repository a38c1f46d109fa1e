/// The ways between the kernel and a [RequestHandler]: how requests get into a buffer, and replies and notices out of one.
///
/// Start at [DeviceReaders], the threads that read /dev/fuse. Where the machine has fuse-over-io_uring switched on ([Transport]), the
/// kernel has a queue for each CPU: [Rings] starts a [RingThread] for each, which owns an [IoUring] and the [RingEntry]s of its
/// queue. A [ReplyLine] is where one request came from.
///
/// [KernelCache] sends what the kernel has not asked for: that it has to forget something. [CpuLatency] has idle CPUs wake promptly
/// while requests come.
package dev.cairn.fuse.transport;
