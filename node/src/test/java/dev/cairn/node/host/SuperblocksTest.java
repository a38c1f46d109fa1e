package dev.cairn.node.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.linux.ProcFiles;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.proto.JournalEpoch;
import dev.cairn.proto.JournalPoint;
import dev.cairn.proto.JournalSummary;
import dev.cairn.proto.KnownSuperblocks.Superblock;
import dev.cairn.proto.VolumeHistory;
import dev.cairn.quorum.history.HistoryRule;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SuperblocksTest {
    private static final JournalEpoch EPOCH = JournalEpoch.newBuilder().setId(7).setFirstEventNr(90).build();

    @TempDir
    Path dir;

    private static JournalSummary.Builder journal(long eventNr, JournalEpoch epoch) {
        return JournalSummary.newBuilder().setFsid(1).addEpochs(epoch)
                .setEnd(JournalPoint.newBuilder().setSource(JournalPoint.Source.STAMP).setEventNr(eventNr).addEpochs(epoch));
    }

    /// A disk has such a directory too, and keeps it while other tests mount and unmount.
    private static Superblock existing() {
        var device = ProcFiles.entries(Path.of("/sys/class/bdi")).map(entry -> entry.getFileName().toString())
                .filter(name -> name.matches("[1-9].*:.*")).sorted().findFirst().orElseThrow();
        return Superblocks.describe(device, new HistoryRule(journal(100, EPOCH).build())).orElseThrow();
    }

    @Test
    void a_superblock_is_forgotten_when_another_one_has_its_device_number() throws IOException {
        var own = existing();
        var file = new Superblocks(new StateDirectory(dir));
        file.write(List.of(own.toBuilder().setSerial(own.getSerial() - 1).build(), own));
        assertThat(file.read()).containsExactly(own);
    }

    @Test
    void a_copy_of_the_state_directory_or_a_torn_file_knows_no_superblock() throws IOException {
        new Superblocks(new StateDirectory(dir)).write(List.of(existing()));
        var copy = Files.createDirectory(dir.resolve("copy"));
        Files.copy(dir.resolve("superblocks.json"), copy.resolve("superblocks.json"));
        assertThat(new Superblocks(new StateDirectory(copy)).read()).isEmpty();
        Files.writeString(dir.resolve("superblocks.json"), "{\"scope\":");
        assertThat(new Superblocks(new StateDirectory(dir)).read()).isEmpty();
    }

    @Test
    void inode_numbers_hold_only_while_the_journal_goes_on_from_the_same_point() {
        var recovery = VolumeHistory.newBuilder().setId(5).addAncestors(0).setForkEventNr(150);
        var recovered = journal(200, EPOCH).addLineage(recovery);
        recovered.getEndBuilder().setHistory(recovery);
        var own = existing();
        assertThat(List.of(journal(200, EPOCH), recovered, journal(95, EPOCH), journal(200, EPOCH.toBuilder().setId(8).build()),
                journal(200, EPOCH).setFsid(2))).map(journal -> Superblocks.hasSameInodes(own, new HistoryRule(journal.build())))
                .containsExactly(true, false, false, false, false);
    }
}
