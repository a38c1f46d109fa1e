package dev.cairn.node.cli.nodes;

import dev.cairn.linux.MountTable;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.config.Advice;
import dev.cairn.node.config.MountPoints;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.member.MemberFile;
import dev.cairn.util.Container;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;

/// Keeps `cairn up` from putting an empty volume in the place of one that programs expect at a directory.
record FormerNode(MountPoints mountPoints, MountTable mounted) {
    /// For `up` without `--state`: the node that had the directory, unless that is the default one or there is none.
    ///
    /// @throws CommandFailure when another volume belongs there and its node cannot be found
    Optional<MountPoints.Entry> of(Path dir, StateDirectory usual) throws IOException {
        var entry = mountPoints.find(dir);
        if (entry.isPresent() && entry.get().state().equals(usual)) {
            return Optional.empty();
        }
        if (entry.isPresent() && !entry.get().state().exists()) {
            throw missing(dir, entry.get().state());
        }
        var foreign = mountPoints.expectedAt(dir, mounted).filter(found -> entry.isEmpty() && !isFor(usual, dir));
        if (foreign.isPresent() && !foreign.get().state().exists()) {
            throw missing(dir, foreign.get().state());
        }
        if (foreign.isPresent() && !foreign.get().state().equals(usual)) {
            throw new CommandFailure("%s was last mounted by the node in %s; start it with 'cairn up --state %s DIR'"
                    .formatted(dir, foreign.get().state().dir(), Advice.quote(foreign.get().state().dir())));
        }
        var current = entry.filter(found -> isFor(found.state(), found.mountPoint()) || hasNoMount(found.state()));
        if (current.isEmpty() && mounted.cairnAt(dir) && !isFor(usual, dir)) {
            throw taken(dir);
        }
        return current;
    }

    /// Before `up` makes a volume in this state directory.
    ///
    /// @param isMeant the user has asked for a new volume, or joins one that exists
    void checkNewVolume(Path dir, StateDirectory state, boolean isMeant) throws IOException {
        if (Files.exists(state.metaImage()) || new MemberFile(state).exists()) {
            return;    // only its configuration is made anew
        }
        boolean founding = Files.exists(state.label()) && !state.hasRun();
        if (!founding && (Files.exists(state.journal()) || Files.exists(state.dir().resolve("node_id")))) {
            throw new CommandFailure("%s belongs to a node and has no node.conf; start that node the way it was started before"
                    .formatted(state.dir()));
        }
        var lost = mountPoints.expectedAt(dir, mounted).map(MountPoints.Entry::state).filter(former -> !former.exists());
        if (lost.isPresent() && !isMeant) {
            throw missing(dir, lost.get());
        }
        // The dead mount of a volume that has been deleted is in nobody's way.
        boolean deleted = mounted.cairnAt(dir) && lost.isPresent();
        if (mounted.at(dir).isPresent() && !deleted) {
            throw taken(dir);
        }
    }

    /// A container repeats its command at each start, so `--new` would switch this guard off for good.
    private CommandFailure missing(Path dir, StateDirectory state) {
        var remove = (mounted.cairnAt(dir) ? "umount %1$s && " : "") + "rmdir %1$s";
        return new CommandFailure(("%s was last mounted by the node in %s, which is not there; mount its disk or bring that directory "
                + "back, or see docs/operations/recovery.md. For a new, empty volume, ").formatted(dir, state.dir())
                + (Container.current().isPresent() ? "run \"%s\" on the host, after chattr -i if the directory is immutable"
                        .formatted(remove.formatted(Advice.quote(dir)))
                        : "add --new, as in 'cairn up --new --state %s DIR'".formatted(Advice.quote(state.dir()))));
    }

    private CommandFailure taken(Path dir) {
        var other = mounted.at(dir).orElseThrow();
        return new CommandFailure("%s is in use as the mount point of %s (%s); ".formatted(dir, other.source(), other.type())
                + (other.isCairn() ? "start its node the way it was started before, or free the directory with 'cairn umount DIR'"
                        : "choose another directory"));
    }

    /// `cairn recover` leaves such a configuration, because the disks do not know the mount point.
    private static boolean hasNoMount(StateDirectory state) {
        return NodeConfig.load(state.config()).mounts().isEmpty();
    }

    private static boolean isFor(StateDirectory state, Path dir) {
        return state.exists() && NodeConfig.load(state.config()).mounts().stream().anyMatch(mount -> mount.dir().equals(dir));
    }
}
