package dev.cairn.node.member;

import static org.assertj.core.api.Assertions.assertThat;

import com.typesafe.config.ConfigFactory;
import dev.cairn.block.Disk;
import dev.cairn.block.QuorumSlot;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.proto.GatesWanted;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.slots.QuorumNode;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import org.apache.pekko.actor.typed.ActorSystem;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

@Tag("slow")
class DiskKeeperTest {
    private static final Duration PATIENCE = Duration.ofSeconds(60);

    @TempDir
    Path dir;
    private final ActorSystem<?> system = QuorumNode.startMounts(ConfigFactory.empty());
    /// The keeper asks for them when its disk is not at its path.
    private final CompletableFuture<List<Path>> otherPaths = new CompletableFuture<>();
    private DiskKeeper keeper;

    @BeforeEach
    void found() throws IOException {
        var disk = dir.resolve("disk");
        try (var file = new RandomAccessFile(disk.toFile(), "rw")) {
            file.setLength(Disk.BYTES_MIN);
        }
        var state = new StateDirectory(Files.createDirectory(dir.resolve("state")));
        new Founding(state).create(new QuorumSlot(0, "127.0.0.1", 12345), List.of(disk), OptionalLong.empty(), false);
        keep(0);
    }

    private void keep(int bootAreaChecksum) throws IOException {
        var member = new MemberFile(new StateDirectory(dir.resolve("state"))).read();
        keeper = new DiskKeeper(member.getDisks(0).toBuilder().setBootAreaChecksum(bootAreaChecksum).build(), dir.resolve("disk"),
                new DiskKeeper.Surroundings(member.getFsid(), Optional.empty(), otherPaths::join, Optional::empty, () -> {}), system);
    }

    @AfterEach
    void end() {
        otherPaths.complete(List.of());
        keeper.close();
        keeper.awaitClosed(PATIENCE);
        system.terminate();
    }

    private VolumeDevice reported() {
        return keeper.report(VolumeDevice.getDefaultInstance()).orElseThrow().getDevice();
    }

    /// The disk of which this one is an old image may have any generation up to now, and must look old when it returns.
    @Test
    void the_next_generation_is_ahead_of_all_that_were_stored_earlier() {
        keeper.start();
        keeper.tried.join();
        var old = reported();
        long now = Instant.now().getEpochSecond();
        keeper.follow(old, GatesWanted.Gate.newBuilder().setStoreGeneration(true).build());
        Awaitility.await().atMost(PATIENCE).until(() -> reported().getGeneration() > old.getGeneration());
        assertThat(reported().getGeneration()).isGreaterThanOrEqualTo(now);
    }

    @Test
    void an_opening_that_hangs_is_named() throws IOException {
        Files.delete(dir.resolve("disk"));
        keeper.start();
        Awaitility.await().atMost(PATIENCE).until(() -> keeper.trouble().isPresent());
        assertThat(keeper.trouble()).contains(dir.resolve("disk") + ": opening it has had no answer");
        assertThat(keeper.failure()).as("what ends the wait of a command").isEmpty();
    }

    private void overwrite(long at, byte[] bytes) throws IOException {
        try (var file = new RandomAccessFile(dir.resolve("disk").toFile(), "rw")) {
            file.seek(at);
            file.write(bytes);
        }
    }

    private byte[] labelArea() throws IOException {
        try (var in = Files.newInputStream(dir.resolve("disk"))) {
            return in.readNBytes((int) Disk.FIRST_BYTE);
        }
    }

    private void storeGeneration() {
        var old = reported();
        keeper.follow(old, GatesWanted.Gate.newBuilder().setStoreGeneration(true).build());
        Awaitility.await().atMost(PATIENCE).until(() -> keeper.failure().isPresent() || reported().getGeneration() > old.getGeneration());
    }

    @Test
    void one_label_and_one_generation_are_enough_whatever_the_last_sector_holds() throws IOException {
        overwrite(Disk.BYTES_MIN - 512, "EFI PART".getBytes(StandardCharsets.US_ASCII));
        try (var disk = Disk.open(dir.resolve("disk"), Disk.labelAt(dir.resolve("disk")).orElseThrow().fsid())) {
            disk.storeGeneration(7);
            overwrite(0, new byte[128 << 10]);
            assertThat(disk.identify()).isPresent();
        }
        keeper.start();
        keeper.tried.join();
        assertThat(reported().getGeneration()).isEqualTo(7);
        storeGeneration();
        assertThat(keeper.failure()).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void a_disk_that_is_reverted_or_emptied_under_its_node_fails_and_keeps_the_evidence(boolean emptied) throws IOException {
        keeper.start();
        keeper.tried.join();
        storeGeneration();
        var image = emptied ? new byte[(int) Disk.FIRST_BYTE] : labelArea();
        storeGeneration();
        overwrite(0, image);
        storeGeneration();
        assertThat(keeper.failure().orElseThrow()).contains("emptied, or reverted");
        assertThat(labelArea()).isEqualTo(image);
    }

    private void restart() throws IOException {
        otherPaths.complete(List.of());
        keeper.close();
        keeper.awaitClosed(PATIENCE);
        keep(keeper.admittedBootArea());
        keeper.start();
        keeper.tried.join();
    }

    private boolean asksForVerification() {
        return keeper.points(false).getFirst().getLabelLost();
    }

    @ParameterizedTest
    @CsvSource({"512, EFI PART, GPT", "4086, SWAPSPACE2, swap", "0, XFSB, XFS", "512, LABELONE, LVM2"})
    void a_formatted_disk_stays_out_and_is_verified_even_if_no_trace_remains(int at, String magic, String name) throws IOException {
        overwrite(at, magic.getBytes(StandardCharsets.US_ASCII));
        otherPaths.complete(List.of());
        keeper.start();
        keeper.tried.join();
        assertThat(keeper.report(VolumeDevice.getDefaultInstance())).isEmpty();
        assertThat(keeper.failure().orElseThrow()).contains(name, "wipefs -a");
        overwrite(at, new byte[magic.length()]);
        restart();
        assertThat(asksForVerification()).isTrue();
    }

    @Test
    void what_wipefs_has_left_on_the_disk_of_a_stopped_node_leads_to_one_verification() throws IOException {
        overwrite(1024, "the entry of a partition".getBytes(StandardCharsets.US_ASCII));
        keeper.start();
        keeper.tried.join();
        assertThat(asksForVerification()).isTrue();
        storeGeneration();
        restart();
        assertThat(asksForVerification()).isFalse();
    }

    @Test
    void a_disk_that_is_partitioned_under_its_node_goes_out() throws IOException {
        otherPaths.complete(List.of());
        keeper.start();
        keeper.tried.join();
        assertThat(asksForVerification()).isFalse();
        storeGeneration();
        overwrite(512, "EFI PART".getBytes(StandardCharsets.US_ASCII));
        var partitioned = labelArea();
        storeGeneration();
        keeper.reopen(PATIENCE);
        assertThat(keeper.failure().orElseThrow()).contains("GPT");
        assertThat(labelArea()).isEqualTo(partitioned);
    }

    @Test
    void a_disk_without_any_label_is_not_said_to_return_with_a_restart() throws IOException {
        otherPaths.complete(List.of());
        keeper.start();
        keeper.tried.join();
        storeGeneration();
        overwrite(0, new byte[(int) Disk.FIRST_BYTE]);
        overwrite(Disk.BYTES_MIN - (1 << 20), new byte[1 << 20]);
        storeGeneration();
        keeper.reopen(PATIENCE);
        assertThat(keeper.failure().orElseThrow()).contains("carries no Cairn label", "Replace a disk with I/O errors");
    }
}
