/// What each request of the kernel does: from an opcode to operations of the mount's coordinator, and from their results to a reply.
///
/// Start at [Dispatch], the table from opcode to [Call]. A call is an ordinary method: [ReadCall], [WriteCall], [CopyCall], [AllocateCall],
/// [SeekCall], [LockCall], and [PlainCall] for all that is one call of the file system. [Request] runs it, on the reader's thread or, when it
/// has to wait, on another one. [Calls] is what the requests of a mount share. [AdminTable] has the requests of the command line.
///
/// [WriteGate] keeps writes of one file apart where they touch the same blocks. [KnownInodes] counts what the kernel knows, and says
/// when an unlinked file has lost its last user; [Reclaimer] deletes it then. [StalePages] has the kernel drop pages that are not the
/// file's any more, [Coherence] what it has cached under a lock that goes to another machine. [AdminIoctl] is the way from the command line to a mounted volume.
package dev.cairn.fuse.calls;
