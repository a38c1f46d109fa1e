package dev.cairn.fuse.calls;

import dev.cairn.fuse.wire.FuseProtocol;
import java.util.Set;

/// Which changes are durable before they are answered. The kernel asks for an fsync itself after what is written through its
/// cache on a `sync` mount; of `dirsync`, and of the rest of `sync`, it leaves everything to the file system.
///
/// @param names those of names
/// @param all   all of them
public record Durability(boolean names, boolean all) {
    /// @param options as /proc/self/mountinfo has them
    static Durability of(Set<String> options) {
        return new Durability(options.contains("dirsync"), options.contains("sync"));
    }

    boolean wants(int opcode, boolean changes) {
        return changes && (all || names && FuseProtocol.isOfNames(opcode));
    }
}
