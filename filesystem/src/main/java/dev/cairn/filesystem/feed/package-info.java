/// `cairn changes` and `cairn find`: long reads of committed items, without locks. They change nothing, and only
/// [dev.cairn.filesystem.FileSystem] calls them.
package dev.cairn.filesystem.feed;
