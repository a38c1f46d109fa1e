/// The requests of the command line and of agents. [AdminIoctl] is their way to a mounted volume, [AdminTable] lists them, and [AdminCall]
/// serves one. [StagingFile] and [FullVolume] are an agent's side of two conversations.
package dev.cairn.fuse.admin;
