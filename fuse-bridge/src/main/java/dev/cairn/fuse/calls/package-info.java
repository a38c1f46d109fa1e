/// What each request of the kernel does: from an opcode to operations of the mount, and from their results to a reply.
///
/// Start at [Dispatch], the table from opcode to [Call]. A call is an ordinary method: [ReadCall], [WriteCall], [CopyCall], [AllocateCall],
/// [SeekCall], [LockCall], and [PlainCall] for all that is one call of the file system. [Request] runs it, on the reader's thread or, when it
/// has to wait, on another one. [Calls] is what the requests of a mount share. [WriteGate] keeps writes of the same blocks apart.
package dev.cairn.fuse.calls;
