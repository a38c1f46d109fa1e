package dev.cairn.transaction.run;

import com.google.protobuf.ByteString;
import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceException;
import dev.cairn.block.Extent;
import dev.cairn.proto.CompleteMerge;
import dev.cairn.proto.MergeJob;
import dev.cairn.proto.MergedInput;
import dev.cairn.transaction.items.Key;
import dev.cairn.transaction.run.Substitutes.Damage;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Carries out one merge job: from several runs to one, in key order, keeping the newest version of each key.
///
/// All versions that the inputs hold of a key are consumed together, so an input is always consumed up to some key and
/// live above it: that is what raising its window says. The job ends at `through_key`, when its space is full, or when
/// the inputs are.
///
/// A deletion is kept as long as a run in `older` covers its key: dropped earlier, an older version would come back.
///
/// A damaged block is replaced by what [Salvage] makes of it. The output marks what was lost, so that older versions stay hidden,
/// and keeps those versions for a repair.
public final class MergeRun {
    /// Read buffers of all inputs together.
    private static final int BUFFERED_BLOCKS = 256;
    /// Room for the item that ends a gap when the job ends inside one.
    private static final int GAP_END_BYTES = 2 * RunFormat.ITEM_BYTES;
    private static final Logger log = LoggerFactory.getLogger(MergeRun.class);

    private MergeRun() {}

    /// Blocks on the disk: call it on an I/O thread. The output has been flushed when it returns.
    ///
    /// @throws DeviceException when a device fails, or an input is damaged and the volume's format cannot record that; nothing has
    ///                         changed then: give the job back. The inputs of a job that the server has dropped may look damaged, but
    ///                         the server takes no result of such a job
    /// @throws IllegalArgumentException when the job contradicts itself
    public static CompleteMerge merge(MergeJob job, BlockDevice meta, long fsid, Summary.Rule summaryRule, Consumer<Damage> found)
            throws DeviceException {
        var through = job.getThroughKey().isEmpty() ? Key.MAX : Key.of(job.getThroughKey().toByteArray());
        var space = Extent.of(job.getSpaceList());
        var older = new KeyRanges(job.getOlderList());
        var inputs = new ArrayList<Input>();
        try (var output = new RunWriter(meta, fsid, job.getOutputRunId(), space, job.getWithSummary() ? summaryRule : null)) {
            var heap = new MergeHeap<Input>(job.getInputsCount());
            int buffered = Math.clamp(BUFFERED_BLOCKS / Math.max(1, job.getInputsCount()), 1, IoBuffers.BLOCKS);
            for (var ref : job.getInputsList()) {
                var input = new Input(inputs.size(), new Run(ref), meta, fsid, buffered, job.getMarksLosses(), found);
                inputs.add(input);
                if (input.begin()) heap.add(input);
            }
            while (!heap.isEmpty()) {
                if (heap.top().block.compare(heap.top().at, through) > 0) break;
                boolean lost = heap.topIsLost(), inGap = heap.hasGap();
                var newest = lost ? heap.newestKnown() : heap.top();
                var block = newest.block;
                int at = newest.at;
                if (!output.fits(block.valueLength(at) + GAP_END_BYTES)) {
                    if (output.items() > 0) break;
                    throw new IllegalArgumentException("job %d: its space of %d blocks does not hold one item"
                            .formatted(job.getJobId(), Extent.blocks(space)));
                }
                do {
                    heap.topLeaves();
                    if (heap.top().next()) heap.topMoved();
                    else heap.removeTop();
                } while (!heap.isEmpty() && heap.top().block.compare(heap.top().at, block, at) == 0);
                long marks = (lost ? RunFormat.LOST : 0) | (heap.hasGap() ? RunFormat.GAP : 0);
                if (marks != 0 || inGap || !block.deleted(at) || older.hold(block, at)) output.add(block, at, marks);
            }
            if (heap.hasGap()) endGap(heap.top(), through, output);
            var result = CompleteMerge.newBuilder().setJobId(job.getJobId());
            if (output.items() > 0) {
                result.setOutput(output.finish(0, job.getTargetLevel()));
                meta.flush();
            }
            for (var input : inputs) result.addInputs(input.report(output.lastKey()));
            return result.build();
        } finally {
            for (var input : inputs) input.close();
        }
    }

    /// The job ends inside a gap. The output takes the gap up to the next key, and the inputs keep the rest of it.
    private static void endGap(Input next, Key through, RunWriter output) throws DeviceException {
        var end = next.block.compare(next.at, through) > 0 ? through : next.block.key(next.at).previous();
        if (end.compareTo(output.lastKey()) > 0) output.addLost(end, next.block.seq(next.at));
    }

    /// One run, read from front to back.
    private static final class Input extends MergeHeap.Source {
        private final Run run;
        private final BlockDevice meta;
        private final long fsid;
        private final int bufferedMax;
        private MemorySegment buffer;
        /// The blocks in the buffer: `bufferedCount` from `bufferedFrom` on.
        private int bufferedFrom, bufferedCount;
        /// Of `block`.
        private int ordinal;
        /// The first block that the current item may be in, and the same for the item before it. An empty substitute says nothing
        /// about where the keys of its block end.
        private int keptFrom, keptFromBefore;
        private final Salvage salvage;
        private final boolean marksLosses;
        private final Consumer<Damage> found;

        Input(int rank, Run run, BlockDevice meta, long fsid, int bufferedMax, boolean marksLosses, Consumer<Damage> found) {
            super(rank);
            salvage = new Salvage(meta, fsid, run, null);
            this.marksLosses = marksLosses;
            this.found = found;
            lastKey = run.lastKey;
            this.run = run;
            this.meta = meta;
            this.fsid = fsid;
            this.bufferedMax = bufferedMax;
            if (run.inline == null) buffer = IoBuffers.take();
        }

        /// Goes to the first item of the live window; false when there is none.
        boolean begin() throws DeviceException {
            keptFrom = ordinal = run.trimmed;
            for (block = load(); block != null; ordinal++, block = load()) {
                block = block.enteredAt(run.firstKey);
                at = block.lowerBound(run.firstKey);
                if (at < block.count()) return live();
                if (block.count() > 0) keptFrom = ordinal + 1;
            }
            return false;
        }

        boolean next() throws DeviceException {
            keptFromBefore = keptFrom;
            if (++at < block.count()) return live();
            at = 0;
            keptFrom = ordinal + 1;
            do {
                ordinal++;
                block = load();
            } while (block != null && block.count() == 0);
            return block != null && live();
        }

        /// Above its window nothing of a run is live.
        private boolean live() {
            if (block.compare(at, run.lastKey) > 0) block = null;
            return block != null;
        }

        private ItemBlock load() throws DeviceException {
            if (ordinal >= run.dataBlocks) return null;
            if (run.inline != null) return run.inline;
            var known = salvage.substituteOfIndex(ordinal);
            if (known != null) return known;
            try {
                return read();
            } catch (DeviceException e) {
                if (!e.isOfMedium()) throw e;
                if (salvage.read(ordinal) instanceof ItemBlock sound) return sound;
                var substitute = salvage.items(ordinal);
                found.accept(new Damage(run.id, ordinal, run.describe(meta, ordinal), substitute.hasLosses()));
                if (!marksLosses) throw e;
                log.warn("{}; the merge goes on {}", e.getMessage(), substitute.hasLosses() ? "and marks what is lost" : "without a loss");
                return substitute;
            }
        }

        private ItemBlock read() throws DeviceException {
            if (ordinal >= bufferedFrom + bufferedCount || ordinal < bufferedFrom) {
                int count = Math.min(bufferedMax, run.dataBlocks - ordinal);
                bufferedFrom = ordinal;
                bufferedCount = 0;
                RunBlocks.read(meta, fsid, run, bufferedFrom, count, buffer);
                bufferedCount = count;
            }
            return switch (RunBlocks.decode(fsid, run, ordinal, IoBuffers.block(buffer, ordinal - bufferedFrom))) {
                case ItemBlock items -> items;
                case Decoded.Damaged(var why) -> throw new DeviceException(run.describe(meta, ordinal) + ": " + why);
                case Decoded.Foreign(var why) -> throw new DeviceException(run.describe(meta, ordinal) + ": " + why);
                case Decoded other -> throw new DeviceException(run.describe(meta, ordinal) + ": not items but " + other);
            };
        }

        MergedInput report(Key lastOfOutput) {
            var report = MergedInput.newBuilder().setRunId(run.id);
            if (block == null) return report.setExhausted(true).build();
            var first = gap == null ? block.key(at) : lastOfOutput.next();
            return report.setFirstKey(ByteString.copyFrom(first.toBytes())).setTrimmedBlocks(gap == null ? keptFrom : keptFromBefore).build();
        }

        void close() {
            if (buffer != null) IoBuffers.giveBack(buffer);
            buffer = null;
        }
    }
}
