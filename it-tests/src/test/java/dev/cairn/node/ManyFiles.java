package dev.cairn.node;

import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.client.Deadline;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.filesystem.values.Time;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.volume.LocalVolume;
import dev.cairn.transaction.mount.Operation;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;

/// Fills a stopped volume with empty files, without the kernel.
public final class ManyFiles {
    private static final int PER_DIRECTORY = 500;
    private static final Duration WITHIN = Duration.ofMinutes(5);

    private ManyFiles() {}

    public static void create(Path stateDirectory, int count) throws IOException {
        var state = new StateDirectory(stateDirectory);
        var volume = LocalVolume.open(NodeConfig.load(state.config()), state, new SimpleMeterRegistry(), _ -> {});
        try {
            var registered = volume.register("the test");
            for (int made = 0; made < count; made += PER_DIRECTORY) {
                byte[] name = ("d" + made).getBytes(StandardCharsets.US_ASCII);
                registered.client().run("fill", Operation.Hold.ALLOCATE, tx -> {
                    long dir = Namespace.mkdir(tx, Inode.ROOT_INO, name, 0755, Creator.ROOT, Time.now()).ino;
                    for (int i = 0; i < PER_DIRECTORY; i++) {
                        Namespace.create(tx, dir, ("file-" + i).getBytes(StandardCharsets.US_ASCII), 0644, Creator.ROOT, Time.now());
                    }
                }, WITHIN, () -> "files cannot be made");
            }
            Deadline.await(registered.mount().stop().toCompletableFuture(), WITHIN, () -> "the client does not stop");
        } finally {
            volume.close(false);
        }
    }
}
