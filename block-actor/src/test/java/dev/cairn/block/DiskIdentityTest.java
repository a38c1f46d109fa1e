package dev.cairn.block;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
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
