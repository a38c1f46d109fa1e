package dev.cairn.linux;

import dev.cairn.linux.MountTable.Entry;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/// The mount tables of all processes that this one can see. A file system lives until its last mount in any of them has gone: a bind
/// mount, a container's volume, or the copy in a namespace that `unshare` has made.
public record MountNamespaces(List<Namespace> all) {
    /// @param process names one of its processes for a message; empty for this process' own namespace
    public record Namespace(String process, MountTable table) {}

    /// Touches no mount. A namespace without a process, or one that /proc hides, is missing.
    public static MountNamespaces read() {
        var all = new ArrayList<>(List.of(new Namespace("", MountTable.read())));
        var seen = new HashSet<Path>();
        namespaceOf(Path.of("/proc/self")).ifPresent(seen::add);
        for (long pid : ProcessHandle.allProcesses().mapToLong(ProcessHandle::pid).sorted().toArray()) {
            var process = Path.of("/proc", Long.toString(pid));
            if (namespaceOf(process).map(seen::add).orElse(true)) {
                text(process.resolve("mountinfo")).ifPresent(table -> all.add(new Namespace(nameOf(process), MountTable.parse(table))));
            }
        }
        return new MountNamespaces(all);
    }

    private static String nameOf(Path process) {
        var program = text(process.resolve("comm")).orElse("a process").strip();
        return "%s (%s)".formatted(program, process.getFileName());
    }

    /// Empty for another user's process, whose table can be read all the same.
    private static Optional<Path> namespaceOf(Path process) {
        try {
            return Optional.of(Files.readSymbolicLink(process.resolve("ns/mnt")));
        } catch (IOException _) {
            return Optional.empty();
        }
    }

    /// Empty when the process has ended.
    private static Optional<String> text(Path file) {
        try {
            return Optional.of(Files.readString(file, StandardCharsets.ISO_8859_1));
        } catch (IOException _) {
            return Optional.empty();
        }
    }

    /// Describes each mount of this file system.
    ///
    /// @param device as [Entry#device]
    public List<String> mountsOf(String device) {
        return describe(device, (_, _) -> true);
    }

    /// Describes the mounts of the same file system that would stay if this one were unmounted. The kernel takes a copy along if its
    /// parent receives propagation from this mount's parent, as in the namespaces of systemd's services (mount_namespaces(7)).
    ///
    /// @param own of this process' table
    public List<String> outliving(Entry own) {
        var parent = all.getFirst().table.withId(own.parent());
        // In a chroot the parent is hidden, and with it where an unmount propagates.
        if (parent.isEmpty()) {
            return List.of();
        }
        var groups = receivers(parent.get());
        return describe(own.device(), (table, other) -> other.id() != own.id() && table.withId(other.parent())
                .filter(above -> !receives(above, groups) || !place(above, other).equals(place(parent.get(), own))).isPresent());
    }

    /// The peer group of this mount, and the groups of its slaves and of theirs.
    private Set<Integer> receivers(Entry mount) {
        var groups = new HashSet<Integer>();
        for (var found = Set.of(mount.peerGroup()); groups.addAll(found); ) {
            groups.remove(0);
            found = new HashSet<>(all.stream().flatMap(namespace -> namespace.table.entries().stream())
                    .filter(entry -> entry.peerGroup() != 0 && groups.contains(entry.master())).map(Entry::peerGroup).toList());
        }
        return groups;
    }

    private static boolean receives(Entry mount, Set<Integer> groups) {
        return groups.contains(mount.peerGroup()) || groups.contains(mount.master());
    }

    /// The directory that a mount covers, as a path within its parent's file system.
    private static Path place(Entry parent, Entry mount) {
        return parent.root().resolve(parent.dir().relativize(mount.dir()));
    }

    private interface Filter {
        boolean accepts(MountTable table, Entry mount);
    }

    private List<String> describe(String device, Filter filter) {
        var ids = new HashSet<Integer>();
        var found = new ArrayList<String>();
        for (var namespace : all) {
            for (var mount : namespace.table.entries()) {
                if (mount.device().equals(device) && filter.accepts(namespace.table, mount) && ids.add(mount.id())) {
                    found.add(mount.dir() + (namespace.process.isEmpty() ? "" : " in the mount namespace of " + namespace.process));
                }
            }
        }
        return found;
    }
}
