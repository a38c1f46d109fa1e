package dev.cairn.block;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class FarLabelTest {
    private static final long FSID = 7;
    private static final long FAR_BYTE = FarLabel.firstByteOf(Disk.BYTES_MIN);

    private Path path;
    private DeviceLabel.Part part;

    private static DeviceLabel volume(long fsid) {
        return DeviceLabel.ofCluster(fsid, 512, 8192, new QuorumSlot(0, "127.0.0.1", 12345), false);
    }

    private void resize(long bytes) throws IOException {
        try (var file = new RandomAccessFile(path.toFile(), "rw")) {
            file.setLength(bytes);
        }
    }

    private void zeroTheStart() throws IOException {
        TestFiles.put(path, 0, new byte[1 << 20]);
    }

    @BeforeEach
    void label(@TempDir Path dir) throws IOException {
        path = dir.resolve("disk");
        resize(Disk.BYTES_MIN);
        try (var disk = Disk.open(path, FSID)) {
            part = disk.label(volume(FSID));
            disk.keepFarLabelAt(FAR_BYTE);
            disk.storeGeneration(5);
            disk.raiseFormat(Formats.V5);
        }
    }

    @Test
    void labelAndStampComeBackFromTheEnd() throws IOException {
        zeroTheStart();
        try (var disk = Disk.open(path, FSID)) {
            assertThat(disk.identify()).contains(part);
            disk.restoreFromFarLabel();
            assertThat(disk.generation()).isEqualTo(5);
        }
        assertThat(DiskSearch.read(path).orElseThrow().format()).isEqualTo(Formats.V5);
    }

    @Test
    void aTruncatedFileFailsItsProbeAndGetsNoStamp() throws IOException {
        try (var disk = Disk.open(path, FSID)) {
            disk.keepFarLabelAt(FAR_BYTE);
            resize(0);
            assertThatThrownBy(() -> disk.requireGeneration(5)).hasMessageContaining("has shrunk");
        }
        assertThat(path).isEmptyFile();
    }

    @Test
    void aReformattedDiskIsLeftAlone() throws IOException {
        zeroTheStart();
        TestFiles.put(path, 0, "XFSB".getBytes(StandardCharsets.US_ASCII));
        try (var disk = Disk.open(path, FSID)) {
            assertThatThrownBy(disk::part).hasMessageContaining("XFS");
            assertThatThrownBy(disk::restoreFromFarLabel).hasMessageContaining("left alone");
        }
    }

    @Test
    void anotherVolumeTakesAnEmptiedDiskForGood() throws IOException {
        zeroTheStart();
        try (var disk = Disk.open(path, FSID + 1)) {
            assertThat(disk.label(volume(FSID + 1))).isNotEqualTo(part);
        }
        zeroTheStart();
        assertThat(Disk.labelAt(path)).isEmpty();
    }

    @Test
    void aDiskThatGrowsLeavesItsFormerEndToChunks() throws IOException {
        try (var disk = Disk.open(path, FSID)) {
            disk.keepFarLabelAt(FAR_BYTE);
            resize(2 * Disk.BYTES_MIN);
            long bytes = disk.extend();
            var before = TestFiles.get(path, FAR_BYTE, MetadataBlock.BYTES);
            disk.storeGeneration(6);
            disk.keepFarLabelAt(FarLabel.firstByteOf(bytes));
            disk.growLabel(bytes);
            assertThat(TestFiles.get(path, FAR_BYTE, MetadataBlock.BYTES)).isEqualTo(before);

            zeroTheStart();
            assertThat(disk.part().bytes()).isEqualTo(bytes);
            assertThat(DiskStamp.ofDisk(disk.device(), FSID).generation()).isEqualTo(6);
        }
    }
}
