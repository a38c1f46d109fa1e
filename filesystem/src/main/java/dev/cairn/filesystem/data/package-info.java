/// The contents of files. [FileData] plans a read and [Writes] a write; the [DataPlan] says where the bytes are, and [DataIo] moves them.
/// [Allocation] is fallocate. [Archive] releases contents and stages them. [FileDiff] says which blocks differ between two snapshots.
package dev.cairn.filesystem.data;
