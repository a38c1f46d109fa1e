package dev.cairn.node.host;

import dev.cairn.linux.MountNamespaces;
import dev.cairn.linux.MountNamespaces.Namespace;
import dev.cairn.linux.MountTable.Entry;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// A mount of one of the node's earlier superblocks, and what the mount tables alone say about replacing it.
@NullMarked
record DeadBind(Namespace namespace, Entry mount) {
    /// Includes the mounts that others hide.
    ///
    /// @param devices of the dead superblocks
    static List<DeadBind> find(MountNamespaces namespaces, Set<String> devices) {
        var ids = new HashSet<Integer>();
        return namespaces.all().stream().flatMap(namespace -> namespace.table().entries().stream()
                .filter(mount -> mount.isCairn() && devices.contains(mount.device()) && ids.add(mount.id()))
                .map(mount -> new DeadBind(namespace, mount))).toList();
    }

    /// Whether a path leads to the mount: nothing is mounted on top of it, or on a directory above it.
    boolean isVisible() {
        return children(mount).noneMatch(child -> child.dir().equals(mount.dir()))
                && upwards().stream().noneMatch(step -> parentOf(step).stream().flatMap(this::children)
                        .anyMatch(sibling -> !sibling.dir().equals(step.dir()) && step.dir().startsWith(sibling.dir())));
    }

    /// Why a visible mount has to stay dead.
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

    /// The parent, if a new mount can go beneath the dead one. From a shared parent the new mount would propagate to other namespaces,
    /// and would lack the flags that their copies have.
    Optional<Entry> unsharedParent() {
        return parentOf(mount).filter(parent -> parent.peerGroup() == 0 && !parent.dir().equals(mount.dir()));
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
