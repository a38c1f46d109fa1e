/// What the kernel has cached of a mount, and keeping that true.
///
/// [KnownInodes] counts what the kernel knows, and says when an unlinked file has lost its last user; [Reclaimer] deletes it then.
/// [Coherence] has the kernel drop what it has cached under a lock that goes to another machine, and [StalePages] the pages that a call
/// has made wrong. [Growth] tells other machines that a file has grown.
package dev.cairn.fuse.cache;
