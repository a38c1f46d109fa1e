package dev.cairn.block;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DiskIdentityTest {
    @TempDir
    Path sysfs;

    private void put(String name, String text) throws IOException {
        Files.createDirectories(sysfs.resolve(name).getParent());
        Files.writeString(sysfs.resolve(name), text);
    }

    @Test
    void partitionsShareTheirDiskAndNoOtherWithItsSerial() throws IOException {
        for (var partition : List.of("sda/sda1", "sda/sda2", "sdb/sdb1")) {
            put(partition + "/partition", "1\n");
            put(partition.substring(0, 3) + "/device/serial", "000000\n");
        }
        Files.createSymbolicLink(Files.createDirectories(sysfs.resolve("dm-0/slaves")).resolve("sda2"), Path.of("../../sda/sda2"));
        assertThat(Stream.of("sda/sda1", "dm-0", "sdb/sdb1", "sdb").map(sysfs::resolve).map(DiskIdentity::sharedDriveOf))
                .containsExactly("sda 000000", "sda 000000", "sdb 000000", "");
    }

    @Test
    void onlyHostManagedZonesForbidRandomWrites() throws IOException {
        put("sda/queue/zoned", "host-managed\n");
        put("sdb/queue/zoned", "host-aware\n");
        assertThat(Stream.of("sda", "sdb", "sdc").filter(disk -> DiskIdentity.isHostManaged(sysfs.resolve(disk)))).containsExactly("sda");
    }

    @Test
    void anEncryptedPartitionHasTheNameOfItsDisk() throws IOException {
        put("sda/device/model", "ST16000NM001G-2K\n");
        put("sda/device/vpd_pg80", "\0x\0$        ZL2ABCDE\0");
        put("sda/sda1/partition", "1\n");
        Files.createSymbolicLink(Files.createDirectories(sysfs.resolve("dm-0/slaves")).resolve("sda1"), sysfs.resolve("sda/sda1"));
        assertThat(DiskIdentity.read(sysfs.resolve("dm-0"))).isEqualTo(new DiskIdentity("ST16000NM001G-2K", "ZL2ABCDE"));
    }

    @Test
    void nvmeHasItsSerialAsTextAndAMissingDeviceHasNone() throws IOException {
        put("nvme0n1/device/model", "Some SSD 2TB     \n");
        put("nvme0n1/device/serial", "S123  \n");
        assertThat(DiskIdentity.read(sysfs.resolve("nvme0n1"))).isEqualTo(new DiskIdentity("Some SSD 2TB", "S123"));
        assertThat(DiskIdentity.of(sysfs.resolve("gone"))).isEqualTo(DiskIdentity.UNKNOWN);
    }
}
