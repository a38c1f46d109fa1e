package dev.cairn.transaction.mount;

import dev.cairn.proto.FileLock;
import dev.cairn.transaction.items.Key;
import java.util.List;

/// What a mount leaves behind when it has to register again.
///
/// @param why       a clause for messages, such as "the mount was silent for too long"
/// @param items     the changed items that are not known to be committed
/// @param fileLocks the fcntl and flock locks that programs held
public record Loss(String why, List<Key> items, List<FileLock> fileLocks) {}
