package dev.cairn.node.host;

import dev.cairn.linux.HeldMount;
import dev.cairn.linux.MountNamespaces;
import dev.cairn.linux.MountNamespaces.Namespace;
import dev.cairn.linux.MountTable.Entry;
import dev.cairn.text.Printable;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// A mount in any mount namespace, and what the mount tables alone say about it.
@NullMarked
record Bind(Namespace namespace, Entry mount) {
    private static final int NAMED_MAX = 20;

    /// Includes the mounts that others hide.
    ///
    /// @param devices of the node's superblocks
    static List<Bind> find(MountNamespaces namespaces, Set<String> devices) {
        return matching(namespaces, mount -> mount.isCairn() && devices.contains(mount.device()));
    }

    static List<Bind> visible(MountNamespaces namespaces, Predicate<Entry> filter) {
        return matching(namespaces, filter).stream().filter(Bind::isVisible).toList();
    }

    private static List<Bind> matching(MountNamespaces namespaces, Predicate<Entry> filter) {
        var ids = new HashSet<Integer>();
        return namespaces.all().stream().flatMap(namespace -> namespace.table().entries().stream()
                .filter(mount -> filter.test(mount) && ids.add(mount.id())).map(mount -> new Bind(namespace, mount))).toList();
    }

    /// The binds of the directory that the node's mount covers, or of something in it.
    static List<Bind> ofBareMountPoint(MountNamespaces namespaces, Entry live) {
        return new Bind(namespaces.all().getFirst(), live).parent().filter(parent -> !parent.type().equals("autofs"))
                .map(parent -> visible(namespaces, mount -> mount.device().equals(parent.device())
                        && mount.root().startsWith(MountNamespaces.place(parent, live)))).orElse(List.of());
    }

    /// Whether a path leads to the mount: nothing is mounted on top of it, or on a directory above it.
    boolean isVisible() {
        return children(mount).noneMatch(child -> child.dir().equals(mount.dir()))
                && upwards().stream().noneMatch(step -> parentOf(step).filter(parent -> hides(parent, step.dir())).isPresent());
    }

    private boolean hides(Entry parent, Path dir) {
        return children(parent).anyMatch(child -> !child.dir().equals(dir) && dir.startsWith(child.dir()));
    }

    /// The mount points inside, relative to this one.
    List<String> inner() {
        return children(mount).map(child -> mount.dir().relativize(child.dir()).toString()).distinct().sorted().toList();
    }

    List<String> restrictions() {
        return mount.options().stream().filter(HeldMount.RESTRICTIONS::containsKey).sorted().toList();
    }

    Optional<Entry> parent() {
        return parentOf(mount);
    }

    boolean coversParent() {
        return parent().filter(parent -> parent.dir().equals(mount.dir())).isPresent();
    }

    boolean isWritableInReadOnlyParent() {
        return !mount.options().contains("ro") && parent().filter(parent -> parent.options().contains("ro")).isPresent();
    }

    /// Why a visible dead mount has to stay dead.
    ///
    /// @param live the node's working mount
    Optional<String> obstacle(Set<String> deadDevices, Entry live) {
        var inner = children(mount).findFirst();
        var outer = upwards().stream().filter(above -> deadDevices.contains(above.device()) && !above.dir().equals(mount.dir()))
                .findFirst();
        if (inner.isPresent()) {
            return Optional.of("a new mount would hide the one at " + inner.get().dir());
        } else if (outer.isPresent()) {
            return Optional.of("it is inside the dead mount at " + outer.get().dir());
        } else if (mount.dir().getParent() == null) {
            return Optional.of("it is the root directory");
        } else if (mount.options().contains("idmapped")) {
            return Optional.of("it maps user ids");
        } else if (live.options().contains("allow_other") && !mount.options().contains("allow_other")) {
            return Optional.of("it was closed to other users, and the new mount is not");
        }
        return Optional.empty();
    }

    /// The other mounts that a new mount beneath this one would replace by propagation. Empty if no mount can go beneath, or if it
    /// would also appear at a place that has no copy of this one.
    Optional<List<Bind>> copies(MountNamespaces namespaces) {
        var parent = parent().orElse(null);
        if (parent == null || coversParent()) {
            return Optional.empty();
        }
        var place = MountNamespaces.place(parent, mount);
        var groups = namespaces.receivers(parent);
        var copies = new ArrayList<Bind>();
        for (var receiver : matching(namespaces,
                other -> other.id() != parent.id() && MountNamespaces.receives(other, groups) && place.startsWith(other.root()))) {
            var dir = receiver.mount.dir().resolve(receiver.mount.root().relativize(place));
            // As with ProtectHome=, no path leads there.
            if (receiver.hides(receiver.mount, dir)) {
                continue;
            }
            var copy = receiver.children(receiver.mount).filter(child -> child.dir().equals(dir)
                            && child.device().equals(mount.device()) && child.root().equals(mount.root()))
                    .map(child -> new Bind(receiver.namespace, child)).filter(Bind::isVisible).findFirst();
            if (copy.isEmpty()) {
                return Optional.empty();
            }
            copies.add(copy.get());
        }
        return Optional.of(copies);
    }

    /// A container chooses the names of its programs and mount points.
    static String named(List<String> all, String separator) {
        return all.stream().limit(NAMED_MAX).map(Printable::of).collect(Collectors.joining(separator))
                + (all.size() > NAMED_MAX ? "%sand %d more".formatted(separator, all.size() - NAMED_MAX) : "");
    }

    /// Names the mount for a message.
    String place() {
        return mount.dir() + (namespace.process().isEmpty() ? "" : " in " + namespace.process());
    }

    /// The mount and its ancestors.
    private List<Entry> upwards() {
        var steps = new ArrayList<Entry>();
        // A table that changed while it was read may have a cycle.
        for (var step = Optional.of(mount); step.isPresent() && !steps.contains(step.get()); step = parentOf(step.get())) {
            steps.add(step.get());
        }
        return steps;
    }

    private Optional<Entry> parentOf(Entry child) {
        return namespace.table().withId(child.parent()).filter(parent -> parent.id() != child.id());
    }

    private Stream<Entry> children(Entry parent) {
        return namespace.table().entries().stream().filter(entry -> entry.parent() == parent.id() && entry.id() != parent.id());
    }
}
