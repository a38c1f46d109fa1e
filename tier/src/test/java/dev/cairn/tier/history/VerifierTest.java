package dev.cairn.tier.history;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.VerifyPass;
import dev.cairn.tier.Layout;
import dev.cairn.tier.PartSums;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.verify.Verifier;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.time.Instant;
import java.util.Map;
import java.util.SplittableRandom;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// What needs a large or a cold object, which the histories lack.
class VerifierTest {
    private static final int PARTS = 3;
    private static final Tier TIER = new Tier("cold", 255);

    private Instant now = Instant.ofEpochSecond(1_800_000_000);
    private final Turns turns = new Turns();
    private final ModelVolume volume = new ModelVolume(turns, () -> now, null);
    private final ModelStore store = new ModelStore(() -> now);
    private final ModelVolume.File file = new ModelVolume.File(2);
    private TierContext context;

    @BeforeEach
    void storeLargeFile() throws IOException {
        volume.states.put(TIER, new ModelState(volume, turns));
        context = TierContext.of(volume, TIER, store, () -> now, new SplittableRandom(1));
        var contents = new byte[PARTS * PartSums.PART_BYTES];
        var layout = Layout.dense(contents.length);
        var sums = PartSums.table(layout);
        PartSums.sum(sums, layout, 0, MemorySegment.ofArray(contents));
        store.objects.putAll(Map.of("files/2/1.1", contents, "files/2/1.1.sums", sums));
        volume.files.put(file.ino, file);
        volume.changed(file, true);
        volume.note(file.ino, TIER.copied(file.seen(), new TierCopy(1, contents.length, "files/2/1.1", 0, PartSums.whole(sums)), 0));
    }

    /// As a new process would.
    private VerifyPass step(boolean thaw) throws IOException {
        return step(thaw, 100);
    }

    private VerifyPass step(boolean thaw, int percent) throws IOException {
        var verifier = new Verifier(context);
        var pass = Verifier.isUnderWay(verifier.current()) ? verifier.current() : verifier.plan(percent);
        return verifier.step(pass, new Verifier.Settings(1 << 20, thaw, time -> now = now.plus(time), (_, _) -> {}));
    }

    @Test
    void it_resumes_within_a_file_and_keeps_its_rate() throws IOException {
        var began = now;
        assertThat(step(false).getReadBytes()).isEqualTo(PartSums.PART_BYTES);
        step(false);
        assertThat(TIER.checks(file.seen()).soundSeconds()).isZero();
        step(false);
        var pass = step(false);
        assertThat(pass.getFinishedSec()).isPositive();
        assertThat(pass.getReadBytes()).isEqualTo(pass.getPlannedBytes());
        assertThat(Duration.between(began, now).toSeconds()).isEqualTo(PARTS * 8);
        assertThat(TIER.checks(file.seen()).soundSeconds()).isPositive();
    }

    private VerifyPass verify(int percent) throws IOException {
        var pass = step(false, percent);
        while (Verifier.isUnderWay(pass)) {
            pass = step(false, percent);
        }
        return pass;
    }

    private void releaseAndMakeSnapshot() {
        file.blocks.put(0, new ModelVolume.Block(0, 0, 1));
        volume.makeSnapshot();
    }

    @Tag("slow")
    @Test
    void a_changed_copy_of_a_snapshot_is_reported_until_it_is_put_back() throws IOException {
        releaseAndMakeSnapshot();
        volume.files.clear();
        store.objects.get("files/2/1.1")[0] = 1;
        assertThat(verify(100).getUnnotedFiles()).isOne();
        assertThat(verify(0).getUnnotedFiles()).isOne();
        assertThat(verify(0).getUnnotedFiles()).isOne();
        store.objects.get("files/2/1.1")[0] = 0;
        assertThat(verify(0).getUnnotedFiles()).isZero();
        assertThat(verify(0).getReadBytes()).isZero();
    }

    @Test
    void a_snapshot_is_named_when_it_shares_a_bad_copy_with_a_rewritten_file() throws IOException {
        releaseAndMakeSnapshot();
        file.blocks.put(0, new ModelVolume.Block(7, 1, 0));
        volume.changed(file, true);
        store.objects.get("files/2/1.1")[0] = 1;
        assertThat(verify(1).getUnnotedList()).extracting(damaged -> damaged.getPath().toStringUtf8()).singleElement().asString()
                .startsWith(".snapshots/");
    }

    @Test
    void it_thaws_only_when_asked() throws IOException {
        store.cold.add("files/2/1.1");
        assertThat(step(false).getColdFiles()).isOne();
        assertThat(store.cold).isNotEmpty();
        assertThat(TIER.damage(file.seen())).isNull();
        assertThat(TIER.checks(file.seen()).soundSeconds()).isZero();
        step(true);
        assertThat(store.cold).isEmpty();
    }
}
