package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.DeviceException;
import dev.cairn.maintenance.scrub.SteppedScrub;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// A scrub reads in the order of the device and without locks, and is right all the same.
@Tag("slow")
class SweepTest extends OnTwoMounts {
    private String shell(String script) {
        return TestVolume.shell("set -e; cd '" + a + "'; " + script).orFail().out();
    }

    private static void finish(SteppedScrub scrub) throws DeviceException {
        while (scrub.step()) {
            assertThat(scrub.found).isEmpty();
        }
    }

    @Test
    void smallFilesOfManyDirectoriesShareTheirTransfers() throws DeviceException {
        shell("mkdir d{0..39}; for f in {0..24}; do for d in d{0..39}; do echo $f >$d/$f; done; done");
        var scrub = new SteppedScrub(mounts.a.client);
        finish(scrub);
        assertThat(scrub.progress().getFiles()).isEqualTo(1000);
        assertThat(scrub.readingSteps).isLessThan(20);
    }

    @ParameterizedTest
    @ValueSource(longs = {1, Long.MAX_VALUE})
    void digestsAreRightWhateverTheLayoutAndTheWindow(long heapBytes) throws DeviceException {
        shell("""
                put() { dd if=/dev/urandom of=$1 bs=$2 seek=$3 count=1 conv=notrunc,fsync status=none; }
                for at in 9 5 4 0; do put backwards 300000 $at; done
                put cut 9000 0; truncate -s 5000 cut; truncate -s 70001 cut
                fallocate -l 100000 reserved; put reserved 5000 3
                put large 3000001 0; put large 100 7
                """);
        finish(new SteppedScrub(mounts.b.client, heapBytes));
        for (var file : List.of("backwards", "cut", "reserved", "large")) {
            assertThat(cairn(a, "sum", "--json", file).orFail().out())
                    .contains(shell("sha256sum " + file).substring(0, 64), "\"read\":false");
            assertThat(cairn(a, "audit", file).orFail().out()).contains("last sound 2");
        }
    }

    @Test
    void blocksThatChangeHandsAheadOfTheSweepAreNoDamage() throws DeviceException {
        shell("for f in 1 2 3; do head -c 3M /dev/urandom >$f; done");
        var scrub = new SteppedScrub(mounts.b.client);
        while (scrub.progress().getOffset() == 0) {
            assertThat(scrub.step()).isTrue();
        }
        shell("rm 2; for _ in 1 2 3; do dd if=/dev/urandom of=3 bs=1M count=3 conv=notrunc,fsync; done");
        finish(scrub);
        assertThat(cairn(a, "sum", "3").orFail().out()).isEqualTo(shell("sha256sum 3"));
        assertThat(cairn(a, "audit", "1").orFail().out()).contains("last sound 2");
    }

    @Test
    void aRestartedReaderCountsEachBlockOnceAndReadsAYoungerSnapshot() throws DeviceException {
        shell("for f in 1 2; do head -c 3M /dev/urandom >$f; done");
        var scrub = new SteppedScrub(mounts.b.client, 1);
        while (scrub.progress().getDoneBytes() < 2 << 20) {
            assertThat(scrub.step()).isTrue();
        }
        cairn(a, "snapshot", "create", "then").orFail();
        shell(": >2");
        scrub.restartReader();
        finish(scrub);
        assertThat(scrub.progress().getDoneBytes()).isEqualTo(6 << 20);
    }

    /// The inspection of a suspect in the live file would find nothing, so the snapshot has to be read as well.
    @Test
    void aSnapshotThatIsMadeDuringTheLastWindowIsRead() throws DeviceException {
        shell("for f in 1 2; do head -c 3M /dev/urandom >$f; done");
        var scrub = new SteppedScrub(mounts.b.client);
        while (scrub.progress().getOffset() == 0) {
            assertThat(scrub.step()).isTrue();
        }
        cairn(a, "snapshot", "create", "then").orFail();
        shell(": >2");
        finish(scrub);
        assertThat(scrub.progress().getDoneBytes()).isEqualTo(9 << 20);
    }

    @Test
    void aRebuildPassesOverReservedBlocksOnlyUntilTheyAreWritten() {
        shell("fallocate -l 2M reserved; sync reserved");
        TestVolume.shell("stat '" + b + "/reserved'").orFail();
        var unwritten = new SteppedScrub(mounts.b.client).unwrittenBlocks();
        Scratch.await(Duration.ofMinutes(2), "the walk", () -> unwritten.getAsLong() == 512);
        shell("dd if=/dev/urandom of=reserved bs=1M seek=1 count=1 conv=notrunc");
        assertThat(unwritten.getAsLong()).isEqualTo(256);
    }

    @Test
    void eachBlockThatOnlySnapshotsHaveIsReadOnce() throws DeviceException {
        shell("for f in kept emptied cut punched overwritten; do head -c 64K /dev/urandom >$f; done");
        var changes = List.of(": >emptied", "truncate -s 8K cut", "touch kept", "fallocate -p -l 64K punched",
                "dd if=/dev/urandom of=overwritten bs=64K count=1 conv=notrunc");
        for (var change : changes) {
            cairn(a, "snapshot", "create", "before" + changes.indexOf(change)).orFail();
            shell(change);
        }
        var scrub = new SteppedScrub(mounts.b.client);
        finish(scrub);
        // The beginning of the cut file is read with its longer extent again.
        assertThat(scrub.progress().getDoneBytes()).isEqualTo((6 * 64 + 8) << 10);
    }
}
