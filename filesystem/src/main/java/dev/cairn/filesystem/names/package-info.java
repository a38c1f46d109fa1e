/// The calls on names ([Namespace]), and what is left when a name has gone: [Orphans], [RemovedNames], [DeletedFiles].
package dev.cairn.filesystem.names;
