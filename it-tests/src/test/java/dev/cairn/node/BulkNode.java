package dev.cairn.node;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.filesystem.client.VolumeClient;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.names.Orphans;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.filesystem.values.Time;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.RunningNodes;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.crash.CrashWatch;
import dev.cairn.node.volume.LocalMount;
import dev.cairn.node.volume.LocalVolume;
import dev.cairn.node.volume.RegisteredMount;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.transaction.mount.Operation.Hold;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Gatherers;

/// A node for `bench/size.py` that also creates and deletes empty files without the kernel. Each line of its input is
/// `create|delete DIRECTORY_INO NAME...` or `discard`, and may be repeated. The kernel's cache does not hear of these changes.
public final class BulkNode {
    private static final int NAMES_PER_OPERATION = 4;

    private BulkNode() {}

    /// @param args the state directory
    public static void main(String[] args) throws IOException, ReflectiveOperationException {
        var config = NodeConfig.load(new StateDirectory(Path.of(args[0])).config());
        var node = new CompletableFuture<Node>();
        Thread.currentThread().setUncaughtExceptionHandler((_, why) -> System.out.println("bulk: " + why));
        NodeRunner.onSignals(node, new CrashWatch(new StateDirectory(config.state()), RunningNodes.of(System.getenv())));
        Thread.ofPlatform().start(() -> System.exit(NodeRunner.run(config, System.getenv(), node::complete)));
        var registered = LocalMount.class.getDeclaredField("registered");
        registered.setAccessible(true);
        var lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8)).lines().iterator();
        while (lines.hasNext()) {
            var words = lines.next().split(" ", -1);
            var volume = node.join().volume();
            var mount = (RegisteredMount) registered.get(volume.mounted().orElseThrow());
            if (words[0].equals("discard")) {
                discardFreedMetadata(volume, mount);
            } else {
                apply(mount.client(), words);
            }
            System.out.println("bulk: done");
        }
    }

    /// Keeps the sparse disks small. It is safe only because the other pool is far from empty, so nobody gets these blocks meanwhile.
    private static void discardFreedMetadata(LocalVolume volume, RegisteredMount mount) throws IOException {
        var stored = volume.question().snapshot(_ -> {});
        var state = ServerState.restore(stored);
        System.err.printf("the server's state has %d bytes and %d live runs%n",
                stored.getSerializedSize(), state.manifest().getRunsCount());
        for (var blocks : state.pools().metadataFreed().toList()) {
            mount.mount().reading().device(Role.METADATA).discard(blocks);
        }
    }

    private static void apply(VolumeClient client, String[] words) {
        boolean create = words[0].equals("create");
        long dir = Long.parseLong(words[1]);
        Arrays.stream(words).skip(2).map(name -> name.getBytes(StandardCharsets.UTF_8)).gather(Gatherers.windowFixed(NAMES_PER_OPERATION))
                .forEach(names -> client.run(words[0], create ? Hold.ALLOCATE : Hold.MODIFY, null, tx -> {
                    for (byte[] name : names) {
                        boolean exists = Namespace.find(tx, dir, name) != null;
                        if (create && !exists) {
                            Namespace.create(tx, dir, name, 0644, Creator.ROOT, Time.now());
                        } else if (!create && exists) {
                            Orphans.deleteStep(tx, Namespace.unlink(tx, dir, name, Time.now()).ino, 0);
                        }
                    }
                    return null;
                }));
    }
}
