/// Seeded histories of a volume with copies. The server, the gates and the mounts' whole chunk layer are real; files, disks, the network
/// and time are models. There are no checksums, so they hide nothing. docs/design/copies.md says what is checked.
package dev.cairn.it.copies;
