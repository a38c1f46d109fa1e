package dev.cairn.node.restart;

import dev.cairn.fuse.mount.MountFlag;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.Setting;
import java.util.List;
import java.util.Objects;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// What a restart makes of an edited configuration. The kernel holds most of a mount's options, and the volume stays the same.
@NullMarked
record ChangedSettings(NodeConfig running, NodeConfig wanted) {
    /// The successor's configuration.
    NodeConfig merged() {
        var mounts = running.mounts().stream().map(mount -> wanted.mounts().isEmpty() ? mount : merged(mount, wanted.mounts().getFirst()));
        return new NodeConfig(running.state(), running.slot(), running.volume(), mounts.toList(), wanted.http(), wanted.stopWhenUnmounted(),
                wanted.cacheBytes(), wanted.logLevel(), wanted.fence(), wanted.notifyTarget());
    }

    private static NodeConfig.Mount merged(NodeConfig.Mount held, NodeConfig.Mount next) {
        var flags = Stream.of(MountFlag.values()).filter(flag -> (flag.isKnownToKernel() ? held : next).flags().contains(flag));
        return new NodeConfig.Mount(held.dir(), held.readOnly(), held.allowOther(), held.acl(), next.parallelDirectWrites(),
                held.localLocks(), held.transport(), next.cpuLatency(), next.preallocation(), flags.collect(Collectors.toSet()));
    }

    /// Tells the operator which changes are taken, and which are not.
    List<String> notes() {
        return Stream.concat(differences(running, merged()).map("changed: %s"::formatted),
                differences(merged(), wanted).map("unchanged until the node is stopped and started: %s"::formatted)).toList();
    }

    private static Stream<String> differences(NodeConfig from, NodeConfig to) {
        var before = from.values();
        var after = to.values();
        return Stream.of(Setting.values()).map(setting -> setting.key).filter(key -> !Objects.equals(before.get(key), after.get(key)))
                .map(key -> key + " = " + after.getOrDefault(key, "the default"));
    }
}
