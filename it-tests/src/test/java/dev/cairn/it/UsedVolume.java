package dev.cairn.it;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.MetadataBlock;
import dev.cairn.block.simulated.SimulatedDevice;
import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.filesystem.data.Archive;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.filesystem.values.SetAttr;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerRequest;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.mount.Operation.Hold;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.function.Consumer;

/// A stopped volume on simulated devices that has had a life: files of all kinds, two snapshots, and changes after each of them.
///
/// @param overwritten what metadata blocks held before their last write
record UsedVolume(SimulatedDevice metadata, SimulatedDevice data, List<ServerEvent> events, Map<Long, byte[]> overwritten) {
    private static final int FILES_PER_DIRECTORY = 200;

    static UsedVolume make(int files) {
        try (var volume = SimulatedVolume.fresh(384 + files / 30, 4L * files + 16_384)) {
            var life = new Life(volume);
            life.fill(files);
            life.snapshot("first");
            life.change(files / 5);
            life.snapshot("second");
            life.change(files / 5);
            // A small commit stays in the manifest, where no damage reaches it. This one puts the newest root on the device.
            life.setXattr(Inode.ROOT_INO, "user.large", life.noise(40_000));
            volume.commit();
            var overwritten = new HashMap<Long, byte[]>();
            var last = new HashMap<Long, byte[]>();
            List<ServerEvent> events = volume.journalAt(Long.MAX_VALUE);
            for (var event : volume.metadata.history()) {
                for (int at = 0; event instanceof SimulatedDevice.Write write && at < write.bytes().length; at += MetadataBlock.BYTES) {
                    long block = (write.byteOffset() + at) / MetadataBlock.BYTES;
                    overwritten.put(block, last.put(block, Arrays.copyOfRange(write.bytes(), at, at + MetadataBlock.BYTES)));
                }
            }
            return new UsedVolume(volume.metadata.restart(), volume.data.restart(), events, overwritten);
        }
    }

    ServerState state() {
        var state = new ServerState();
        events.forEach(state::apply);
        return state;
    }

    private static final class Life {
        private record File(long dir, String name, long ino) {}

        private final SimulatedVolume volume;
        private final SplittableRandom random = new SplittableRandom(1);
        private final List<Long> dirs = new ArrayList<>(List.of(Inode.ROOT_INO));
        private final List<File> files = new ArrayList<>();
        private int names;

        Life(SimulatedVolume volume) {
            this.volume = volume;
        }

        private byte[] noise(int bytes) {
            byte[] noise = new byte[bytes];
            random.nextBytes(noise);
            return noise;
        }

        private void run(Consumer<Tx> operation) {
            volume.run(Hold.ALLOCATE, tx -> {
                operation.accept(tx);
                return null;
            });
        }

        void fill(int count) {
            for (int i = 0; i < count; i++) {
                if (i % FILES_PER_DIRECTORY == 0) {
                    dirs.add(volume.mkdir(dirs.get(random.nextInt(dirs.size())), "d" + i));
                }
                create(dirs.getLast());
                if (i % 500 == 0) {
                    volume.commit();
                }
            }
        }

        private void create(long dir) {
            String name = "f" + names++;
            int kind = random.nextInt(100);
            var owner = new Creator(1000 + random.nextInt(3), 100, 0);
            if (kind < 3) {
                run(tx -> Namespace.symlink(tx, dir, name.getBytes(UTF_8), ("to-" + name).getBytes(UTF_8), owner, SimulatedVolume.now()));
                return;
            }
            long ino = volume.run(Hold.ALLOCATE,
                    tx -> Namespace.create(tx, dir, name.getBytes(UTF_8), 0644, owner, SimulatedVolume.now())).ino;
            if (kind < 70) {
                volume.write(ino, kind < 6 ? 3 * Sizes.BLOCK_BYTES : 0, noise(1 + random.nextInt(kind < 10 ? 20_000 : 4000)));
            }
            if (random.nextInt(10) == 0) {
                setXattr(ino, "user.a", noise(random.nextInt(50) == 0 ? 6000 : 20));
            }
            if (kind == 10) {
                release(ino);
            } else {
                files.add(new File(dir, name, ino));
            }
        }

        private void setXattr(long ino, String name, byte[] value) {
            run(tx -> Xattrs.set(tx, ino, name.getBytes(UTF_8), value, 0, false, SimulatedVolume.now()));
        }

        private void release(long ino) {
            Inode file = volume.run(Hold.READ, tx -> Attributes.get(tx, ino));
            setXattr(ino, "cairn.hide.copy.tape", "%d %d files/%d/1.1 0 sum".formatted(file.dataVersion, file.size, ino).getBytes(UTF_8));
            setXattr(ino, "cairn.hide.srch.totl.files/%d/1.1.1.0.0".formatted(ino), Long.toString(file.size).getBytes(UTF_8));
            volume.commit();
            run(tx -> Archive.release(tx, ino, file.dataVersion, 0, file.size, false));
        }

        void change(int count) {
            for (int i = 0; i < count; i++) {
                int index = random.nextInt(files.size());
                File file = files.get(index);
                byte[] name = file.name.getBytes(UTF_8);
                long other = dirs.get(random.nextInt(dirs.size()));
                String fresh = "n" + names++;
                switch (random.nextInt(9)) {
                    case 0, 1 -> volume.write(file.ino, random.nextInt(5000), noise(1 + random.nextInt(3000)));
                    case 2 -> run(tx -> Attributes.set(tx, file.ino, SetAttr.NONE.mode(0600).uid(7), SimulatedVolume.now()));
                    case 3 -> setXattr(file.ino, "user.a", noise(20));
                    case 4 -> run(tx -> Namespace.link(tx, file.ino, other, fresh.getBytes(UTF_8), SimulatedVolume.now()));
                    case 5 -> {
                        run(tx -> Namespace.rename(tx, file.dir, name, other, fresh.getBytes(UTF_8), 0, Creator.ROOT,
                                SimulatedVolume.now()));
                        files.set(index, new File(other, fresh, file.ino));
                    }
                    case 6 -> volume.unlink(files.remove(index).dir, file.name);
                    default -> create(other);
                }
                if (i % 400 == 399) {
                    volume.commit();
                }
            }
            volume.commit();
        }

        void snapshot(String name) {
            volume.commit();
            var create = ChangeSnapshots.newBuilder().setCreate(ChangeSnapshots.Create.newBuilder().setName(name));
            assertThat(volume.run(Hold.READ, tx -> tx.ask(ServerRequest.newBuilder().setChangeSnapshots(create))).getSnapshotsChanged()
                    .getRefused()).isEmpty();
        }
    }
}
