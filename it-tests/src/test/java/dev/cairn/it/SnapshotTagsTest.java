package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.linux.Libc;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.tier.MountedVolume;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.SnapshotNodes;
import java.io.FileInputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import org.junit.jupiter.api.Test;

/// A volume makes more snapshots than the kernel's nodes have tags for.
class SnapshotTagsTest extends OnTwoMounts {
    private static final int TAGS = SnapshotNodes.TAG_MAX + 1;

    /// All versions of the file have one inode, one size and one mtime, so only the generation tells them apart.
    private void snapshot(String name) {
        TestVolume.shell("cd '%s'; printf %%-8s %s 1<>file; touch -d @1 file".formatted(a, name)).orFail();
        cairn(a, "snapshot", "create", name).orFail();
    }

    private String read(String snapshot) throws IOException {
        return Files.readString(b.resolve(".snapshots/" + snapshot + "/file")).strip();
    }

    @Test
    void a_tag_returns_and_nothing_of_its_deleted_snapshot_shows() throws IOException {
        List.of("kept", "cached", "opened").forEach(this::snapshot);
        assertThat(read("cached")).isEqualTo("cached");
        long ino = (long) Files.getAttribute(a.resolve("file"), "unix:ino");
        try (var opened = new FileInputStream(b.resolve(".snapshots/opened/file").toFile()); var volume = MountedVolume.of(a)) {
            cairn(a, "snapshot", "delete", "cached").orFail();
            cairn(a, "snapshot", "delete", "opened").orFail();
            mounts.volume.agedSnapshotNr = TAGS - 2;
            List.of("last", "second", "third").forEach(this::snapshot);
            var all = volume.snapshots().getSnapshotsList();
            assertThat(all).extracting(SnapshotInfo::getNr).containsExactly(1, TAGS - 1, TAGS + 2, TAGS + 3);

            assertThatThrownBy(opened::read).hasMessageContaining("Stale file handle");
            for (var snapshot : all) {
                assertThat(read(snapshot.getName())).isEqualTo(snapshot.getName());
                try (var view = (MountedVolume) volume.snapshot(snapshot)) {
                    int fd = view.open(ino, Libc.O_RDONLY);
                    assertThat(fd).as("an agent's descriptor").isNotNegative();
                    Libc.close(fd);
                }
            }
            assertThatThrownBy(opened::close).as("the lookup has made the kernel discard the inode").isInstanceOf(IOException.class);
            int root = Libc.open(a.toString(), Libc.O_RDONLY);
            int byOldHandle = Libc.openInode(root, SnapshotNodes.prefix(2) | ino, Libc.O_RDONLY);
            Libc.close(root);
            assertThat(byOldHandle).isEqualTo(-Errno.ESTALE.number());
        }
        assertThat(cairn(b, "snapshot", "diff", "second", "third", ".").orFail().out()).contains("file");
        cairn(b, "snapshot", "restore", "second", "file").orFail();
        assertThat(Files.readString(a.resolve("file"))).startsWith("second");
    }
}
