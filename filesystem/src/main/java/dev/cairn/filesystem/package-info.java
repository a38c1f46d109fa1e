/// POSIX and archive semantics as straight code over items: what a call does to a volume, with no FUSE, no actors, no
/// clocks and no I/O of its own.
///
/// A call is a static method and one restartable attempt on a [dev.cairn.transaction.Tx]. It throws the errno of the man page, and
/// [OperationKind] says what it does to space. Each package knows only those below it:
///
///     client  runs the calls on a mount, and waits for them
///     feed    indexes, `cairn changes`, `cairn find`
///     data    read, write, fallocate; release and stage
///     names   lookup, create, link, unlink, rename; orphans and deleted files
///     (here)  items and their bytes: [Keys], [Inode], [Directories], [Extents]; getattr and setattr ([Attributes]); [Xattrs]; the check
///     values  arguments and constants of the calls
///
/// Above them all, `prefetch` fetches small files ahead of programs, on threads of its own.
package dev.cairn.filesystem;
