package dev.cairn.node.member;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Disk;
import dev.cairn.block.LabelFile;
import dev.cairn.block.LocalDevice;
import dev.cairn.block.QuorumSlot;
import dev.cairn.block.VolumeDevices;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.quorum.server.persistence.RecordedState;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.map.ChunkAudit;
import dev.cairn.replication.map.Copy;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.OptionalLong;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class FoundingTest {
    @TempDir
    Path dir;

    private Path disk(String name, long bytes, long at, byte[] content) throws IOException {
        try (var file = new RandomAccessFile(dir.resolve(name).toFile(), "rw")) {
            file.setLength(bytes);
            file.seek(at);
            file.write(content);
        }
        return dir.resolve(name);
    }

    private Path blank(String name) throws IOException {
        return disk(name, Disk.BYTES_MIN, 0, new byte[0]);
    }

    private static byte[] head(Path disk) throws IOException {
        try (var in = Files.newInputStream(disk)) {
            return in.readNBytes((int) Disk.FIRST_BYTE);
        }
    }

    private MemberFile found(String name, Path... disks) throws IOException {
        var state = new StateDirectory(Files.createDirectories(dir.resolve(name)));
        new Founding(state).create(new QuorumSlot(0, "127.0.0.1", 12345), List.of(disks), OptionalLong.empty(), false);
        return new MemberFile(state);
    }

    @Test
    void aNewVolumeHasBothSpacesApartOnItsFirstDisk() throws IOException {
        var file = found("a", blank("one"), blank("two"));
        var state = RecordedState.read(file.state().journal(), file.read().getFsid());
        state.verify();
        var metadata = state.chunks().chunks(Role.METADATA).iterator().next();
        var data = state.chunks().chunks(Role.DATA).iterator().next();
        assertThat(metadata.copies().getFirst().byteOffset(metadata.blocks().start())).isEqualTo(Disk.FIRST_BYTE);
        assertThat(data.copies().getFirst().byteOffset(data.blocks().start()))
                .isGreaterThanOrEqualTo(metadata.copies().getFirst().byteOffset(metadata.blocks().end()));
        assertThat(data.copies().getFirst().byteOffset(data.blocks().end())).isLessThanOrEqualTo(Disk.BYTES_MIN);
        assertThatThrownBy(() -> VolumeDevices.open(dir.resolve("one"), dir.resolve("two")))
                .hasMessageContaining("is a disk of the cluster");
    }

    @Test
    void aNewVolumeOnSeveralDisksHasAllItsCopiesFromTheStart() throws IOException {
        var file = found("a", disk("large", 8L << 30, 0, new byte[0]), blank("two"), disk("three", 1L << 30, 0, new byte[0]));
        var map = RecordedState.read(file.state().journal(), file.read().getFsid()).chunks();
        for (var space : Role.values()) {
            assertThat(map.chunks(space)).allMatch(chunk -> chunk.copies().stream().map(Copy::device).distinct().count() >= 2);
        }
        assertThat(map.missing()).isEmpty();
        assertThat(ChunkAudit.problems(map)).isEmpty();
        assertThat(map.devices()).noneMatch(device -> map.hasCopyInJournalArea(device.getNr()));
    }

    @Test
    void anInterruptedFoundingCanBeRepeated() throws IOException {
        var first = found("a", blank("one")).read();
        Files.delete(dir.resolve("a/member.json"));
        assertThat(found("a", dir.resolve("one")).read()).isEqualTo(first);
    }

    @Test
    void noNewVolumeIsMadeOverOneThatHasRun() throws IOException {
        var file = found("a", blank("one"));
        long fsid = file.read().getFsid();
        var journal = file.state().journal();
        RecordedState.found(journal, ServerState.restore(RecordedState.read(journal, fsid).snapshot().toBuilder().setTerm(3).build()));
        Files.delete(dir.resolve("a/member.json"));
        assertThatThrownBy(() -> found("a", dir.resolve("one"))).hasMessageContaining("has no member.json");
        assertThat(RecordedState.read(journal, fsid).term()).isEqualTo(3);
    }

    @Test
    void aRepairShutsOutTheStateFromBeforeIt() throws IOException {
        var home = found("a", blank("one"), blank("two")).state();
        ServerState before;
        try (var disks = ClusterDisks.open(home, List.of(), LocalDevice.Mode.READ_WRITE)) {
            before = disks.state();
            disks.replace(ServerState.restore(before.snapshot().toBuilder()
                    .setManifest(before.manifest().toBuilder().setVersion(7)).build()));
            assertThat(disks.state().manifest().getVersion()).isEqualTo(7);
        }
        new Founding(home).addDisks(List.of(), Permission.NONE);

        RecordedState.found(home.journal(), before);
        assertThatThrownBy(() -> new Founding(home).move(new QuorumSlot(0, "127.0.0.2", 12345), List.of(), Permission.NONE))
                .hasMessageContaining("repaired on");
        try (var disks = ClusterDisks.openToRecover(home, List.of(), Set.of())) {
            assertThat(disks.state().manifest().getVersion()).isEqualTo(7);
        }
    }

    @Test
    void anInterruptedJoinDoesNotBecomeAFounding() throws IOException {
        var file = found("a", blank("one"));
        try (var labels = LabelFile.open(file.state().label())) {
            labels.follow(labels.label().slots().with(new QuorumSlot(1, "127.0.0.2", 12345)));
        }
        Files.delete(dir.resolve("a/member.json"));
        assertThatThrownBy(() -> found("a", dir.resolve("one"))).hasMessageContaining("add --join");
    }

    @Test
    void noDeviceIsWrittenWhenOneIsRefused() throws IOException {
        var taken = blank("taken");
        long fsid = found("other", taken).read().getFsid();
        var blank = blank("blank");
        refuses(blank, taken, "belongs to volume %016x".formatted(fsid));
        refuses(blank, disk("ext4", Disk.BYTES_MIN, 1080, new byte[] {0x53, (byte) 0xef}), "carries an ext2");
        refuses(blank, disk("something", Disk.BYTES_MIN, 5000, new byte[] {1}), "holds something");
        refuses(blank, disk("small", 1 << 20, 0, new byte[0]), "needs at least");
        refuses(blank, Files.createSymbolicLink(dir.resolve("again"), blank), "is listed twice");
        var clone = disk("clone", Disk.BYTES_MIN, 0, head(taken));
        assertThatThrownBy(() -> Founding.check(fsid, List.of(taken, clone))).hasMessageContaining("one is a copy");
    }

    private void refuses(Path blank, Path bad, String why) throws IOException {
        var before = head(bad);
        assertThatThrownBy(() -> found("a", blank, bad)).hasMessageContaining(why);
        assertThat(head(bad)).isEqualTo(before);
        assertThat(head(blank)).containsOnly(0);
    }
}
