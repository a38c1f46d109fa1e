package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.block.simulated.SimulatedDevice;
import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.client.VolumeClient;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.items.Key;
import dev.cairn.transaction.mount.Operation;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.ValueLayout;
import java.nio.file.Files;
import java.util.List;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/// A slot goes back to version 0.6, becomes the server at once, and deletes a snapshot on which a reader still has a lease.
class BrokenSnapshotLeaseTest extends OnTwoMounts {
    @BeforeEach
    void breakLeases() {
        mounts.volume.breaksSnapshotLeases = true;
    }

    private TestVolume.Ran shell(String script) {
        return TestVolume.shell("set -e; export LC_ALL=C; cd '" + directory + "'; " + script);
    }

    private static void overwrite(SimulatedDevice device) throws IOException {
        replay(device, device.history(), bytes -> new byte[bytes.length]);
    }

    private static void replay(SimulatedDevice device, List<SimulatedDevice.Event> events, UnaryOperator<byte[]> as) throws IOException {
        for (var event : events) {
            if (event instanceof SimulatedDevice.Write write) {
                device.write(write.byteOffset(), Arena.ofAuto().allocateFrom(ValueLayout.JAVA_BYTE, as.apply(write.bytes())));
            }
        }
    }

    @Test
    void reused_data_blocks_give_estale_with_and_without_checksums() throws IOException {
        shell("seq 9999 | tee a/summed >a/unsummed").orFail();
        long ino = (long) Files.getAttribute(a.resolve("unsummed"), "unix:ino");
        // The files of formats 1 and 2 are like that until their first scrub.
        mounts.volume.run(Operation.Hold.MODIFY, tx -> {
            tx.lockInode(ino, LockMode.WRITE);
            tx.delete(Keys.checksums(ino, 0));
            return null;
        });
        cairn(a, "snapshot", "create", "one").orFail();
        shell("seq 9999 | cmp - a/.snapshots/one/unsummed; ls -l b/.snapshots/one; rm a/*summed").orFail();
        cairn(a, "snapshot", "delete", "one").orFail();
        overwrite(mounts.volume.data);

        assertThat(shell("cat b/.snapshots/one/unsummed").err()).contains("Stale file handle");
        assertThat(shell("cat b/.snapshots/one/summed").err()).contains("Stale file handle");
    }

    @Test
    void metadata_that_has_gone_gives_estale_also_to_a_reader_that_skips_damage() throws IOException {
        shell("cd a; seq 1000 | xargs touch").orFail();
        cairn(a, "snapshot", "create", "one").orFail();
        var snapshots = new VolumeClient(mounts.b.client).snapshots;
        int nr = snapshots.all().getFirst().getNr();
        snapshots.read(nr, (_, _) -> {});
        cairn(a, "snapshot", "delete", "one").orFail();
        var written = mounts.volume.metadata.history();
        overwrite(mounts.volume.metadata);

        // The second reader meets what the first has left in the cache.
        for (int reader = 0; reader < 2; reader++) {
            assertThatThrownBy(() -> snapshots.read(nr, (view, _) -> {
                for (var items = view.scan(Key.MIN, Key.MAX).withLost(); items.next(); ) {
                    assertThat(items.key()).isNotNull();
                }
            })).isInstanceOfSatisfying(Errno.Failure.class, failure -> assertThat(failure.errno()).isEqualTo(Errno.ESTALE));
        }
        // The live volume shares those blocks.
        replay(mounts.volume.metadata, written, bytes -> bytes);
    }
}
