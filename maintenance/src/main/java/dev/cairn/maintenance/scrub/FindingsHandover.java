package dev.cairn.maintenance.scrub;

import dev.cairn.proto.ScrubFindings;
import dev.cairn.proto.ScrubSummary;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.Errno;
import java.time.Duration;
import java.time.Instant;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Predicate;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Records a scrubber's findings in the volume, and takes over those of the nodes that are gone. Only the scrubber's repairer runs it.
@NullMarked
final class FindingsHandover {
    private static final Logger LOG = LoggerFactory.getLogger(FindingsHandover.class);
    private static final Duration READ_EVERY = Duration.ofSeconds(15);
    private static final ScrubFindings NONE = ScrubFindings.getDefaultInstance();

    /// Null unless this node is the one to take findings over.
    volatile @Nullable Predicate<String> isGone;
    volatile ScrubSummary lastScrub = ScrubSummary.getDefaultInstance();
    private final RecordedFindings records;
    private final String node;
    private final Scrubber scrubber;
    private boolean hasLostState;
    private boolean hasRead;
    private boolean isFailing;
    private long readNanos = System.nanoTime();
    private ScrubFindings recorded = NONE;
    /// The records that are taken over, and go when this node's own has their contents.
    private final Map<String, ScrubFindings> adopted = new TreeMap<>();

    FindingsHandover(ScrubView mount, String node, Scrubber scrubber, boolean hasLostState) {
        records = new RecordedFindings(mount);
        this.node = node;
        this.scrubber = scrubber;
        this.hasLostState = hasLostState;
    }

    void step() {
        if (records.mount().readOnly.getAsBoolean()) {
            return;
        }
        try {
            var gone = isGone;
            if (!hasRead || ((gone != null || !recorded.equals(NONE)) && System.nanoTime() - readNanos > READ_EVERY.toNanos())) {
                read(gone == null ? _ -> false : gone);
            }
            write();
            isFailing = false;
        } catch (Errno.Failure | CommittedItems.Unreadable e) {
            // Damage of the root and a failed mount have their own conditions.
            if (!isFailing) {
                LOG.warn("cannot record the known damage in the volume ({}); only the state directory has it", e.toString());
            }
            isFailing = true;
        }
    }

    private void read(Predicate<String> gone) {
        var all = records.read();
        all.forEach((other, findings) -> {
            if (other.equals(node) ? hasLostState : gone.test(other) && !findings.equals(adopted.get(other))) {
                LOG.info("this node takes over what {} has known of the volume's damage and its last scrub", other);
                scrubber.adopt(findings);
                adopted.put(other, findings);
            }
            if (adopted.containsKey(other) || other.equals(node)) {
                considerScrub(findings.getFinishedOn(), findings.getFinishedSec());
            }
        });
        adopted.remove(node);
        recorded = all.getOrDefault(node, NONE);
        readNanos = System.nanoTime();
        hasRead = true;
        hasLostState = false;
    }

    /// A time from a clock that was ahead would hide all later scrubs.
    private void considerScrub(String on, long finishedSec) {
        if (finishedSec > lastScrub.getFinishedSec() && finishedSec <= Instant.now().getEpochSecond()) {
            lastScrub = ScrubSummary.newBuilder().setNode(on).setState("finished").setFinishedSec(finishedSec).build();
        }
    }

    private void write() {
        var status = scrubber.status();
        considerScrub(node, status.getFinishedSec());
        var own = RecordedFindings.of(status).toBuilder().setFinishedSec(lastScrub.getFinishedSec()).setFinishedOn(lastScrub.getNode())
                .build();
        if (own.equals(recorded) || records.write(node, own)) {
            recorded = own;
            adopted.keySet().removeIf(other -> records.write(other, NONE));
        }
    }
}
