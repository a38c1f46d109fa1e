package dev.cairn.fuse.calls;

import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.client.VolumeClient;
import dev.cairn.filesystem.data.StandIns;
import dev.cairn.filesystem.values.Time;
import dev.cairn.fuse.cache.Reclaimer;
import dev.cairn.proto.ContentsAnswer;
import dev.cairn.proto.ContentsCame;
import dev.cairn.proto.LendStandIn;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.StandIn;
import dev.cairn.proto.StandInLent;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.mount.MountEvent;
import dev.cairn.transaction.mount.Operation.Hold;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Makes stand-ins ([RecallFiles]) for the mounts that have a client key and cannot make a file, and deletes each when its borrower no
/// longer uses it. A borrower may claim that for ever, so there is a [LoanBudget], and each has only one window of its file.
@NullMarked
public final class LentStandIns {
    private static final long WINDOWS_IN_FREE_SPACE = (long) LoanBudget.PART_OF_FREE_SPACE * LoanBudget.LOANS_OF_KEY_MAX;
    /// By then the borrower has heard of a new stand-in, and says that it uses it.
    private static final Duration SWEEP_EVERY = Duration.ofSeconds(2);
    private static final Logger LOG = LoggerFactory.getLogger(LentStandIns.class);

    /// @param firstRid of the borrower's key
    private record Loan(long firstRid, long blocks, long sinceNanos) {}

    private final VolumeClient client;
    private final Reclaimer reclaimer;
    private final LoanBudget budget = new LoanBudget();
    // Guarded by this, which is never held during an operation.
    /// By inode number.
    private final Map<Long, Loan> loans = new HashMap<>();
    private boolean sweeps;

    LentStandIns(VolumeClient client, Reclaimer reclaimer) {
        this.client = client;
        this.reclaimer = reclaimer;
    }

    /// Does not block. Beyond the budget there is no answer, and the server asks again.
    public void lend(LendStandIn order) {
        // The upper half of a reader's rid names its key.
        long firstRid = order.getRid() >>> Integer.SIZE << Integer.SIZE;
        if (budget.begin(firstRid)) {
            reclaimer.inBackground(() -> answer(order, firstRid));
        }
    }

    private void answer(LendStandIn order, long firstRid) {
        var answer = ContentsAnswer.newBuilder();
        long reservedBlocks = 0;
        try {
            var contents = contents(order);
            int lenders = Math.max(1, order.getLenders());
            long freeBlocks = RecallFiles.freeBlocks(client);
            var window = RecallFiles.window(order.getBlock(), freeBlocks / lenders / WINDOWS_IN_FREE_SPACE);
            long blocks = window.blocksOf(contents);
            if (!budget.reserve(firstRid, blocks, freeBlocks, lenders)) {
                return;
            }
            reservedBlocks = blocks;
            answer.setStandIn(make(contents, window));
        } catch (Errno.Failure e) {
            answer.setErrno(e.errno().number());
        } catch (CommittedItems.Unreadable e) {
            LOG.error("inode {} of a snapshot cannot be recalled for a read-only client: {}", order.getIno(), e.getMessage());
            answer.setErrno(Errno.EIO.number());
        } finally {
            if (answer.hasStandIn()) {
                begin(answer.getStandIn().getIno(), new Loan(firstRid, reservedBlocks, System.nanoTime()));
            } else {
                budget.end(firstRid, reservedBlocks);
            }
        }
        var lent = StandInLent.newBuilder().setOrder(order).setAnswer(answer);
        client.submit(new MountEvent.Ask(ServerRequest.newBuilder().setContentsCame(ContentsCame.newBuilder().setLent(lent)).build(),
                _ -> {}));
    }

    private StandIns.Contents contents(LendStandIn order) {
        var found = new StandIns.Contents[1];
        client.snapshots.read(order.getSnapshotNr(),
                (view, _) -> found[0] = StandIns.contents(view, Attributes.get(view, order.getIno()), order.getDataVersion()));
        return found[0];
    }

    private StandIn make(StandIns.Contents contents, StandIns.Window window) {
        var now = Time.now();
        long ino = client.run("snapshot", Hold.ALLOCATE, null, tx -> StandIns.create(tx, contents, window, now));
        return StandIn.newBuilder().setIno(ino).setDataVersion(contents.version()).setFirstBlock(window.firstBlock())
                .setEndBlock(window.endBlock()).build();
    }

    private synchronized void begin(long ino, Loan loan) {
        reclaimer.keep(ino);
        loans.put(ino, loan);
        sweepLater();
    }

    private synchronized void sweepLater() {
        if (!sweeps && !loans.isEmpty()) {
            sweeps = true;
            CompletableFuture.delayedExecutor(SWEEP_EVERY.toMillis(), TimeUnit.MILLISECONDS)
                    .execute(() -> reclaimer.inBackground(this::sweep));
        }
    }

    private void sweep() {
        try {
            long[] known = knownToBorrowers();
            for (long ino : known.length == 0 ? known : reclaimer.unused(known)) {
                // The borrower could claim it again if it was asked a second time, and would then hold a file that no longer counts.
                reclaimer.deleteUnused(ino);
                end(ino);
            }
        } finally {
            synchronized (this) {
                sweeps = false;
                sweepLater();
            }
        }
    }

    private synchronized long[] knownToBorrowers() {
        return loans.entrySet().stream().filter(loan -> System.nanoTime() - loan.getValue().sinceNanos >= SWEEP_EVERY.toNanos())
                .mapToLong(Map.Entry::getKey).toArray();
    }

    private synchronized void end(long ino) {
        var loan = loans.remove(ino);
        if (loan != null) {
            budget.end(loan.firstRid, loan.blocks);
        }
    }

    /// The mount ends. What a borrower still uses is deleted by another writer when that use ends.
    synchronized void deleteAll() {
        loans.keySet().forEach(reclaimer::delete);
        loans.clear();
    }
}
