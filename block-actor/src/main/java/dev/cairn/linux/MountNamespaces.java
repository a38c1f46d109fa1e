package dev.cairn.linux;

import dev.cairn.linux.MountTable.Entry;
import java.io.File;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;

/// The mount tables of all processes that this one can see. A file system lives until its last mount in any of them has gone: a bind
/// mount, a container's volume, or the copy in a namespace that `unshare` has made.
public record MountNamespaces(List<Namespace> all) {
    /// A node reads the tables each second, and their texts hardly ever change.
    private static volatile Map<String, MountTable> latest = Map.of();

    /// @param process names one of its processes for a message; empty for this process' own namespace
    /// @param procDir that process' directory in /proc
    /// @param id      the kernel reuses it; empty if /proc hides it
    /// @param cgroup  the last name in the path of that process' cgroup, such as `nginx.service`
    public record Namespace(String process, Path procDir, String id, String cgroup, MountTable table) {}

    /// Touches no mount. A namespace without a process, or one that /proc hides, is missing.
    public static MountNamespaces read() {
        var self = Path.of("/proc/self");
        var all = new ArrayList<>(List.of(new Namespace("", self, idOf(self), cgroupOf(self), MountTable.read())));
        var seen = new HashSet<>(Set.of(all.getFirst().id));
        var tables = new HashMap<String, MountTable>();
        var pids = Stream.ofNullable(new File("/proc").list()).flatMap(Stream::of).filter(name -> Character.isDigit(name.charAt(0)));
        for (long pid : pids.mapToLong(Long::parseLong).sorted().toArray()) {
            var process = Path.of("/proc/" + pid);
            var id = idOf(process);
            // Another user's process hides its namespace, but not its table.
            var text = id.isEmpty() || !seen.contains(id) ? ProcFiles.text(process.resolve("mountinfo")) : "";
            if (!text.isEmpty() && !tables.containsKey(text)) {
                var table = Objects.requireNonNullElseGet(latest.get(text), () -> MountTable.parse(text));
                seen.add(id);
                tables.put(text, table);
                all.add(new Namespace(ProcFiles.describe(process), process, id, cgroupOf(process), table));
            }
        }
        latest = tables;
        return new MountNamespaces(all);
    }

    private static String idOf(Path process) {
        return ProcFiles.link(process.resolve("ns/mnt")).map(Path::toString).orElse("");
    }

    /// The last line is that of cgroup v2, or else that of systemd.
    private static String cgroupOf(Path process) {
        var lines = ProcFiles.value(process.resolve("cgroup"));
        return lines.substring(lines.lastIndexOf('/') + 1);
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
    public Set<Integer> receivers(Entry mount) {
        var groups = new HashSet<Integer>();
        for (var found = Set.of(mount.peerGroup()); groups.addAll(found); ) {
            groups.remove(0);
            found = new HashSet<>(all.stream().flatMap(namespace -> namespace.table.entries().stream())
                    .filter(entry -> entry.peerGroup() != 0 && groups.contains(entry.master())).map(Entry::peerGroup).toList());
        }
        return groups;
    }

    public static boolean receives(Entry mount, Set<Integer> groups) {
        return groups.contains(mount.peerGroup()) || groups.contains(mount.master());
    }

    /// The directory that a mount covers, as a path within its parent's file system.
    public static Path place(Entry parent, Entry mount) {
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
