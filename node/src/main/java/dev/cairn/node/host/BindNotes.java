package dev.cairn.node.host;

import dev.cairn.linux.MountNamespaces;
import dev.cairn.linux.MountTable.Entry;
import dev.cairn.proto.KnownBinds.Note;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.BiPredicate;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// What restricted each visible mount of the volume while that mount worked. The tables after an outage cannot tell: a failed lookup
/// detaches the mounts below its name, and the copies of the node's mount vanish with it. This class does no I/O.
@NullMarked
record BindNotes(List<Note> all) {
    /// Why a dead bind may have had fewer rights than a replacement would have.
    Optional<String> obstacle(Bind bind) {
        return noteOf(bind).map(note -> note.getInnerList().stream().findFirst()
                        .map(inner -> "it had another mount at " + note.getDir() + "/" + inner))
                .orElse(Optional.of("the node has not seen it working, so it may have had other mounts inside"));
    }

    /// @param live      the node's mount
    /// @param isServing whether that mount was attached and working after the tables were read. Otherwise nothing is forgotten
    BindNotes updated(MountNamespaces namespaces, Entry live, boolean isServing) {
        var own = namespaces.all().getFirst().table().withId(live.id()).orElse(live);
        var next = new ArrayList<Note>();
        var gone = new ArrayList<>(all);
        for (var bind : Bind.visible(namespaces, Entry::isCairn)) {
            var known = noteOf(bind);
            known.ifPresent(gone::remove);
            if (isServing && bind.mount().device().equals(live.device())) {
                var before = known.orElse(Note.getDefaultInstance());
                next.add(describe(bind, own).addAllLostFlags(minus(before.getLostFlagsList(), bind.restrictions()))
                        .addAllLostInner(minus(before.getLostInnerList(), bind.inner())).build());
            } else {
                known.ifPresent(note -> next.add(note.toBuilder().addAllInner(minus(bind.inner(), note.getInnerList())).build()));
            }
        }
        return new BindNotes(Stream.concat(next.stream(), isServing ? masked(namespaces, own) : gone.stream()).toList());
    }

    /// The namespaces that would get a copy of the next mount, but have masked or unmounted that of this one. The host's unmount takes
    /// such a mask along. Each counts as read-only, with an inner mount on the volume's root.
    private static Stream<Note> masked(MountNamespaces namespaces, Entry own) {
        var groups = new Bind(namespaces.all().getFirst(), own).parent().map(namespaces::receivers).orElse(Set.of());
        return namespaces.all().stream().filter(namespace -> {
            var mounts = namespace.table().entries();
            return mounts.stream().anyMatch(mount -> MountNamespaces.receives(mount, groups)) && mounts.stream()
                    .noneMatch(mount -> mount.isCairn() && mount.dir().equals(own.dir()) && new Bind(namespace, mount).isVisible());
        }).map(namespace -> Note.newBuilder().setNamespace(namespace.id()).setCgroup(namespace.cgroup()).setDir(own.dir().toString())
                .addFlags("ro").addInner("").build());
    }

    /// Compares the copies that the kernel has just made of a new mount with their predecessors.
    ///
    /// @param restrict gives a copy these flags, and returns whether it has done so
    BindNotes remounted(MountNamespaces namespaces, Entry live, BiPredicate<Bind, List<String>> restrict) {
        var own = new Bind(namespaces.all().getFirst(), live);
        var formerOwn = all.stream().filter(note -> note.getOwn() && note.getDir().equals(live.dir().toString())).findFirst();
        var hostInner = formerOwn.orElse(Note.getDefaultInstance()).getInnerList();
        var next = new ArrayList<Note>();
        // The new superblock may have the device number of one that has gone.
        for (var dead : Bind.visible(namespaces, mount -> mount.isCairn() && !mount.device().equals(live.device()))) {
            noteOf(dead).ifPresent(note -> next.add(note.toBuilder().clearOwn().build()));
        }
        for (var copy : Bind.visible(namespaces, mount -> mount.device().equals(live.device()))) {
            var note = describe(copy, live);
            if (note.getOwn()) {
                next.add(note.addAllLostInner(hostInner).build());
                continue;
            }
            var ofCgroup = all.stream()
                    .filter(old -> !old.getOwn() && old.getDir().equals(note.getDir()) && old.getCgroup().equals(note.getCgroup()))
                    .toList();
            var same = ofCgroup.stream().filter(old -> old.getNamespace().equals(note.getNamespace())).findFirst();
            // A service that has started during the outage may have other settings now. So it is named, but not restricted.
            boolean isService = note.getCgroup().endsWith(".service") && !note.getCgroup().equals(own.namespace().cgroup());
            var former = same.or(() -> ofCgroup.stream().filter(_ -> isService).findFirst());
            if (former.isPresent()) {
                var old = former.get();
                var flags = minus(old.getFlagsList(), copy.mount().options());
                boolean isRestored = flags.isEmpty() || (same.isPresent() && restrict.test(copy, flags));
                note.addAllFlags(isRestored ? flags : List.of())
                        .addAllLostFlags(minus(plus(old.getLostFlagsList(), isRestored ? List.of() : flags), live.options()))
                        .addAllLostInner(plus(old.getLostInnerList(), minus(old.getInnerList(), hostInner)));
            } else if (copy.isWritableInReadOnlyParent() && !own.isWritableInReadOnlyParent()
                    && (formerOwn.isPresent() || copy.coversParent())) {
                // Without the last test, every boot would name the system's own sandboxed services.
                note.addLostFlags("ro");
            }
            next.add(note.build());
        }
        return new BindNotes(next);
    }

    /// An operator who no longer wants a mount inside the node's own says so with a restart.
    BindNotes restarted() {
        return new BindNotes(all.stream().map(note -> note.getOwn() ? note.toBuilder().clearLostInner().build() : note).toList());
    }

    /// The working mounts that give more rights than their predecessors did.
    List<BindFault> losses(MountNamespaces namespaces, Entry live) {
        return Bind.find(namespaces, Set.of(live.device())).stream().flatMap(bind -> noteOf(bind).stream().flatMap(note -> {
            var lost = Stream.concat(note.getLostFlagsList().stream().map(flag -> "the flag " + flag),
                    note.getLostInnerList().stream().map(inner -> "the mount at " + note.getDir() + "/" + inner)).toList();
            var unit = !note.getOwn() && note.getCgroup().endsWith(".service") ? " of " + note.getCgroup() : "";
            return lost.isEmpty() ? Stream.empty() : Stream.of(new BindFault(bind, unit + " has lost " + String.join(" and ", lost)));
        })).toList();
    }

    private Optional<Note> noteOf(Bind bind) {
        return all.stream().filter(note -> note.getMountId() == bind.mount().id() && note.getDevice().equals(bind.mount().device())
                && note.getNamespace().equals(bind.namespace().id()) && note.getDir().equals(bind.mount().dir().toString())).findFirst();
    }

    private static Note.Builder describe(Bind bind, Entry own) {
        return Note.newBuilder().setNamespace(bind.namespace().id()).setCgroup(bind.namespace().cgroup()).setMountId(bind.mount().id())
                .setDevice(bind.mount().device()).setDir(bind.mount().dir().toString()).setOwn(bind.mount().id() == own.id())
                .addAllFlags(minus(bind.restrictions(), own.options())).addAllInner(bind.inner());
    }

    static List<String> minus(List<String> some, Collection<String> others) {
        return some.stream().filter(one -> !others.contains(one)).toList();
    }

    private static List<String> plus(List<String> some, List<String> others) {
        return Stream.concat(some.stream(), others.stream()).distinct().toList();
    }
}
