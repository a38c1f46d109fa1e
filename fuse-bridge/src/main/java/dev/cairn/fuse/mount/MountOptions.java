package dev.cairn.fuse.mount;

import dev.cairn.filesystem.data.Preallocation;
import dev.cairn.fuse.wire.InitNegotiation;
import dev.cairn.linux.Libc;
import dev.cairn.linux.MountCalls;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// What a mount(8) says about a mount of ours. `default_permissions` is not among them: the kernel always checks modes.
///
/// @param source     what `df` and /proc/self/mounts show as the device, e.g. the data device's path: what fstab names,
///                   so that `mount -a` knows it again
/// @param allowOther others than the mounting user may use it. Root's mounts always should; an ordinary user's need
///                   `user_allow_other` in /etc/fuse.conf
/// @param acl        the kernel checks POSIX ACLs and lets them be set; otherwise only modes count and new ACLs are refused
/// @param parallelDirectWrites several direct writes of one file at the same time, also by programs that wait for each
/// @param localLocks fcntl(2) and flock(2) hold on this machine only. Otherwise, where others share the volume, closing a file
///                   waits for the node
public record MountOptions(String source, boolean allowOther, boolean readOnly, boolean acl, boolean parallelDirectWrites, boolean localLocks,
                           Set<MountFlag> flags, Preallocation preallocation) {
    public MountOptions {
        flags = Set.copyOf(flags);
    }

    /// For everybody when root mounts, as any disk file system; otherwise for the user alone.
    public static MountOptions of(String source, MountFlag... flags) {
        return new MountOptions(source, Libc.effectiveUid() == 0, false, true, false, false, Set.of(flags), Preallocation.DEFAULT);
    }

    /// As /proc/self/mountinfo has them.
    Set<String> texts() {
        return Stream.concat(flags.stream().map(MountFlag::text), readOnly ? Stream.of("ro") : Stream.empty()).collect(Collectors.toSet());
    }

    /// Whether a change can have been made and still fail, since it did not become durable.
    boolean changesMayFailLate() {
        return flags.contains(MountFlag.DIRSYNC) || flags.contains(MountFlag.SYNC) || flags.contains(MountFlag.GATEWAY);
    }

    /// For mount(2).
    long bits() {
        return flags.stream().mapToLong(flag -> flag.bit).reduce(readOnly ? MountCalls.MS_RDONLY : 0, (a, b) -> a | b);
    }

    /// For mount(2); commas in the source would end it, so it is not part of this.
    String data(int fd, int uid, int gid) {
        return "fd=%d,rootmode=40000,user_id=%d,group_id=%d,max_read=%d,default_permissions%s"
                .formatted(fd, uid, gid, InitNegotiation.READ_BYTES_MAX, allowOther ? ",allow_other" : "");
    }

    /// For fusermount3, where a comma or backslash in a value is escaped.
    String fusermountOptions() {
        return "fsname=" + source.replace("\\", "\\\\").replace(",", "\\,") + ",subtype=" + FuseMount.SUBTYPE
                + ",max_read=" + InitNegotiation.READ_BYTES_MAX + ",default_permissions" + (allowOther ? ",allow_other" : "") + (readOnly ? ",ro" : "")
                // nosuid and nodev it adds by itself.
                + flags.stream().filter(flag -> flag.bit != 0 && flag != MountFlag.NOSUID && flag != MountFlag.NODEV).sorted().map(flag -> "," + flag.text()).collect(Collectors.joining());
    }
}
