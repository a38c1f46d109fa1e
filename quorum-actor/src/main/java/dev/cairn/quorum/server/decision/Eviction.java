package dev.cairn.quorum.server.decision;

import org.jspecify.annotations.NullMarked;

/// The server has taken a mount's locks away although its node may still run. The server's node makes an event of that.
///
/// @param why follows "because it"
/// @param ino of the file that others have waited for; 0: none in particular
/// @param fileLockSeq not 0: the mount goes on, and has lost only its locks on that file. Each such loss has another number
@NullMarked
public record Eviction(long rid, String node, String why, long ino, long fileLockSeq) {}
