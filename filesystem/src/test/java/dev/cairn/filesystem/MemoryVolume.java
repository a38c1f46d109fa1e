package dev.cairn.filesystem;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.Extent;
import dev.cairn.block.Formats;
import dev.cairn.block.simulated.SimulatedDevice;
import dev.cairn.filesystem.data.Allocation;
import dev.cairn.filesystem.data.Archive;
import dev.cairn.filesystem.data.DataIo;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.FileData;
import dev.cairn.filesystem.data.Plans;
import dev.cairn.filesystem.data.Preallocation;
import dev.cairn.filesystem.data.Writes;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.names.Orphans;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.filesystem.values.Flags;
import dev.cairn.filesystem.values.KillPriv;
import dev.cairn.filesystem.values.Offline;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.filesystem.values.SetAttr;
import dev.cairn.filesystem.values.Time;
import dev.cairn.proto.Limits;
import dev.cairn.proto.Manifest;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.Space;
import dev.cairn.proto.SpaceReport;
import dev.cairn.proto.TotalCounts;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.DataPin;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.SnapshotTx;
import dev.cairn.transaction.Total;
import dev.cairn.transaction.Totals;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.items.Cursor;
import dev.cairn.transaction.items.Item;
import dev.cairn.transaction.items.Items;
import dev.cairn.transaction.items.Key;
import dev.cairn.transaction.items.NotReady;
import dev.cairn.transaction.run.InlineRun;
import dev.cairn.transaction.run.RunSet;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.Function;

/// A volume in memory that is as unkind as the contract of [Tx] allows: attempts end in NotReady at random, free data comes
/// in random fragments, names collide when asked to, and touching an item without its lock fails the test.
///
/// The tests of `fuse-bridge` use it too, from several threads: its public methods are for them.
public final class MemoryVolume {
    final MemorySegment bytes;
    final int blocks;
    final SplittableRandom random;
    TreeMap<Key, byte[]> items = new TreeMap<>();
    private TreeMap<Key, byte[]> committed = new TreeMap<>();
    BitSet reserved = new BitSet(), referred = new BitSet(), pending = new BitSet();
    private BitSet referredCommitted = new BitSet();
    long seq = 10, nextGroup = 2;
    Totals totals = new Totals();
    private Totals totalsCommitted = new Totals();
    int pins;
    int format = Formats.NEWEST;
    private final HashSet<Long> cutFiles = new HashSet<>();
    /// In a thousand.
    int notReady = 0;
    int fragmentMax = 1 << 20;
    boolean collide;
    boolean metadataLow, metadataScarce, compliance;
    /// May have no further blocks.
    Total full;
    int writes, attempts;
    /// See [Tx#tenure].
    Object tenure;
    /// Brings back what an operation lacks; then that runs again.
    Consumer<Offline> archive = offline -> {
        throw offline;
    };

    public MemoryVolume(int blocks, long seed) {
        this(Arena.ofAuto().allocate((long) blocks * 4096).fill((byte) 0xA5), seed);
    }

    public MemoryVolume(MemorySegment bytes, long seed) {
        this.bytes = bytes;
        blocks = (int) (bytes.byteSize() / 4096);
        random = new SplittableRandom(seed);
        doing(tx -> Namespace.makeRoot(tx, Time.ZERO, 0, 0));
        commit();
    }

    public void doing(Consumer<Tx> operation) {
        calling(tx -> {
            operation.accept(tx);
            return null;
        });
    }

    public <T> T calling(Function<Tx, T> operation) {
        for (int tries = 0; tries < 10_000; tries++) {
            try {
                // What was missing is fetched, so in the end an attempt has all it needs.
                return attempt(tries < 50 ? notReady : 0, operation);
            } catch (NotReady e) {
                continue;
            } catch (Offline offline) {
                archive.accept(offline);
            }
        }
        throw new AssertionError("never ready");
    }

    /// @param notReadyPerMille how many steps of a thousand end the attempt with [NotReady]
    public synchronized <T> T attempt(int notReadyPerMille, Function<Tx, T> operation) {
        var attempt = new Attempt(notReadyPerMille);
        attempts++;
        T result = operation.apply(attempt);
        attempt.done();
        return result;
    }

    public synchronized int blocksInUse() {
        return reserved.cardinality() + referred.cardinality();
    }

    /// Whether space is short and a commit would bring some back.
    public synchronized boolean wantsCommit() {
        return !pending.isEmpty() && free() < blocks / 4;
    }

    public synchronized int itemCount() {
        return items.size();
    }

    public synchronized void commit() {
        cutFiles.clear();
        committed = new TreeMap<>(items);
        totalsCommitted = totals.without(new Totals());
        referredCommitted = (BitSet) referred.clone();
        if (pins == 0) pending.clear();
        seq += 1 + random.nextInt(700);
    }

    /// What has been committed is there again; the device has everything that was written.
    void crash() {
        items = new TreeMap<>(committed);
        totals = totalsCommitted.without(new Totals());
        referred = (BitSet) referredCommitted.clone();
        reserved.clear();
        pending.clear();
        pins = 0;
        seq += 1000;
    }

    /// All that is committed.
    CommittedItems committed() {
        return readable(committed);
    }

    /// The items as they are now, without the cost of [#committed()]. A cursor must not outlive a change.
    public Items present() {
        return new Items() {
            @Override
            public byte[] get(Key key) {
                return items.get(key);
            }

            @Override
            public Cursor scan(Key first, Key last) {
                return new Cursor() {
                    Map.Entry<Key, byte[]> entry;

                    @Override
                    public boolean next() {
                        entry = entry == null ? items.ceilingEntry(first) : items.higherEntry(entry.getKey());
                        return entry != null && entry.getKey().compareTo(last) <= 0;
                    }

                    @Override
                    public Key key() {
                        return entry.getKey();
                    }

                    @Override
                    public byte[] value() {
                        return entry.getValue();
                    }
                };
            }
        };
    }

    /// A volume with the same items, and without their blocks.
    public MemoryVolume copyOfItems() {
        var copy = new MemoryVolume(blocks, 1);
        copy.items = new TreeMap<>(items);
        copy.seq = seq;
        return copy;
    }

    /// A cheap commit for a history without crashes. Returns the seq that it has ended.
    public long endTransaction() {
        cutFiles.clear();
        return seq++;
    }

    static CommittedItems readable(TreeMap<Key, byte[]> items) {
        var manifest = Manifest.newBuilder().setVersion(1);
        var some = new ArrayList<Item>();
        long run = 100;
        for (var item : items.entrySet()) {
            some.add(new Item(item.getKey(), 5, item.getValue()));
            if (some.size() < 4) continue;
            manifest.addRuns(InlineRun.of(some, run++, 1));
            some.clear();
        }
        if (!some.isEmpty()) manifest.addRuns(InlineRun.of(some, run, 1));
        return new CommittedItems(manifest.build(), SimulatedDevice.create("metadata", 65536, 16), 1, 1 << 20);
    }

    int free() {
        return blocks - 1 - blocksInUse() - pending.cardinality();
    }

    // ---- whole calls, with their I/O

    /// @return how much was written
    long write(long ino, long offset, byte[] data) {
        return writeHooked(ino, offset, data, () -> {});
    }

    long writeHooked(long ino, long offset, byte[] data, Runnable beforeFinish) {
        var plan = new DataPlan();
        for (int tries = 0; tries < 10_000; tries++) {
            if (calling(tx -> Writes.plan(tx, ino, offset, data.length, plan, Preallocation.DEFAULT)) == Outcome.AGAIN) continue;
            try {
                var buffer = Arena.ofAuto().allocate(Math.max(1, data.length));
                MemorySegment.copy(data, 0, buffer, java.lang.foreign.ValueLayout.JAVA_BYTE, 0, data.length);
                DataIo.write(plan, buffer);
                beforeFinish.run();
                if (calling(tx -> Writes.finish(tx, plan, now(), KillPriv.BY_MEMBER)) == Outcome.AGAIN) continue;
                // The plan has ended before the block that it settled. The bridge goes on as well.
                long end = plan.offset() + plan.bytes();
                if (plan.bytes() < data.length && Plans.endsBeforeSettledBlock(plan))
                    return plan.bytes() + write(ino, end, Arrays.copyOfRange(data, (int) plan.bytes(), data.length));
                return plan.bytes();
            } catch (java.io.IOException e) {
                doing(tx -> Writes.abandon(tx, plan));
                throw new AssertionError(e);
            } finally {
                plan.release();
            }
        }
        throw new AssertionError("never finished");
    }

    byte[] read(long ino, long offset, int length) {
        var plan = new DataPlan();
        doing(tx -> FileData.planRead(tx, ino, offset, length, plan));
        try {
            var buffer = Arena.ofAuto().allocate(Math.max(1, plan.bytes()));
            buffer.fill((byte) 0x77);
            if (random.nextBoolean()) DataIo.read(plan, buffer);
            else assertTrue(DataIo.tryReadNow(plan, buffer));
            return buffer.asSlice(0, plan.bytes()).toArray(java.lang.foreign.ValueLayout.JAVA_BYTE);
        } catch (java.io.IOException e) {
            throw new AssertionError(e);
        } finally {
            plan.release();
        }
    }

    void fallocate(long ino, int mode, long offset, long length) {
        fallocateHooked(ino, mode, offset, length, () -> {});
    }

    void fallocateHooked(long ino, int mode, long offset, long length, Runnable afterZeros) {
        if ((mode & (Flags.FALLOC_PUNCH_HOLE | Flags.FALLOC_ZERO_RANGE)) != 0)
            zeroEnds(ino, offset, length, (mode & Flags.FALLOC_PUNCH_HOLE) != 0, afterZeros);
        inSteps(length, (tx, at) -> Allocation.fallocate(tx, ino, mode, offset + at, length - at, now(), KillPriv.BY_MEMBER));
    }

    private void zeroEnds(long ino, long offset, long length, boolean punch, Runnable beforeFinish) {
        var plan = new DataPlan();
        doing(tx -> Allocation.planZero(tx, ino, offset, length, punch, plan));
        try {
            DataIo.write(plan, null);
        } catch (java.io.IOException e) {
            throw new AssertionError(e);
        }
        beforeFinish.run();
        var outcome = calling(tx -> Writes.finish(tx, plan, now(), KillPriv.BY_MEMBER));
        plan.release();
        if (outcome == Outcome.AGAIN) zeroEnds(ino, offset, length, punch, () -> {});
    }

    /// @return how much was copied: less than asked at the end of the source
    long copy(long from, long fromOffset, long to, long toOffset, long length) {
        var plan = new DataPlan();
        long done = 0;
        while (done < length) {
            long before = done;
            doing(tx -> FileData.planCopy(tx, from, fromOffset + before, length - before, 10_000, plan));
            if (plan.bytes() == 0) break;
            if (plan.segments() > 0) {
                plan.release();
                done += write(to, toOffset + done, read(from, fromOffset + done, (int) plan.bytes()));
                continue;
            }
            long end = done + plan.bytes();
            zeroEnds(to, toOffset + before, end - before, true, () -> {});
            while (done < end) {
                long at = done;
                done += calling(tx -> Allocation.copyHole(tx, to, toOffset + at, end - at, now(), KillPriv.BY_MEMBER));
            }
        }
        return done;
    }

    /// A range of a file, in as many steps as it takes.
    void inSteps(long length, BiFunction<Tx, Long, Long> step) {
        for (long done = 0; done < length; ) {
            long at = done;
            done += calling(tx -> step.apply(tx, at));
        }
    }

    void release(long ino, long version, long offset, long length) {
        inSteps(length, (tx, done) -> Archive.release(tx, ino, version, offset + done, length - done, false));
    }

    /// As an agent does it: the bytes are written to a file without a name, and handed over.
    void stage(long ino, long version, long offset, byte[] data) {
        long scratch = calling(tx -> Namespace.tmpfile(tx, 1, 0600, Creator.ROOT, now())).ino;
        try {
            for (int done = 0; done < data.length; )
                done += (int) write(scratch, done, Arrays.copyOfRange(data, done, data.length));
            inSteps(data.length, (tx, done) -> Archive.stage(tx, scratch, done, ino, offset + done, data.length - done, version, now()));
        } finally {
            for (long from = 0; from != Outcome.STEPS_DONE; ) {
                long at = from;
                from = calling(tx -> Orphans.deleteStep(tx, scratch, at));
            }
        }
    }

    void setattr(long ino, SetAttr change) {
        while (calling(tx -> Attributes.set(tx, ino, change, now())) == Outcome.AGAIN) {}
    }

    Inode inode(long ino) {
        return calling(tx -> Attributes.get(tx, ino));
    }

    long clock;

    Time now() {
        clock++;
        return new Time(seconds(), 0);
    }

    long seconds() {
        return 1_000_000 + clock / 3;
    }

    // ---- the contract

    public BlockDevice device = new Device();

    private final class Device implements BlockDevice {
        @Override
        public String name() {
            return "memory";
        }

        @Override
        public int blockBytes() {
            return 4096;
        }

        @Override
        public long blocks() {
            return blocks;
        }

        @Override
        public void read(long byteOffset, MemorySegment into) {
            into.copyFrom(bytes.asSlice(byteOffset, into.byteSize()));
        }

        @Override
        public boolean readWithoutWaiting(long byteOffset, MemorySegment into) {
            read(byteOffset, into);
            return true;
        }

        @Override
        public void write(long byteOffset, MemorySegment from) {
            writes++;
            bytes.asSlice(byteOffset, from.byteSize()).copyFrom(from);
        }

        @Override
        public void flush() {}

        @Override
        public void discard(Extent extent) {}

        @Override
        public void close() {}
    }

    /// Other machines may use all that there is.
    boolean shared;

    private final class Attempt implements Tx {
        @Override
        public boolean holdsToWrite(long ino) {
            return !shared;
        }

        @Override
        public Object tenure(long ino) {
            return tenure;
        }

        @Override
        public int format() {
            return format;
        }

        @Override
        public boolean mayAppendTo(long block) {
            return device.acceptsPartialWrite(block * device.blockBytes());
        }

        @Override
        public boolean avoidsWriteTo(long byteOffset, long bytes) {
            return false;
        }

        @Override
        public void cut(long ino) {
            cutFiles.add(ino);
        }

        @Override
        public boolean hasUncommittedCut(long ino) {
            return cutFiles.contains(ino);
        }

        final TreeMap<Key, byte[]> changes = new TreeMap<>();
        final BitSet takes = new BitSet(), refers = new BitSet(), returns = new BitSet(), frees = new BitSet();
        final Map<Long, LockMode> groups = new HashMap<>();
        final Totals added = new Totals();
        long group = nextGroup;
        final int notReadyPerMille;
        int pins;

        Attempt(int notReadyPerMille) {
            this.notReadyPerMille = notReadyPerMille;
        }

        void done() {
            changes.forEach((key, value) -> {
                if (value == null) items.remove(key);
                else items.put(key, value);
            });
            nextGroup = group;
            totals.add(added.messages());
            reserved.or(takes);
            refers.stream().forEach(block -> {
                assertTrue(reserved.get(block), "referred without a reservation: " + block);
                reserved.clear(block);
                referred.set(block);
            });
            returns.stream().forEach(block -> {
                assertTrue(reserved.get(block), "returned without a reservation: " + block);
                reserved.clear(block);
            });
            frees.stream().forEach(block -> {
                assertTrue(referred.get(block), "freed twice: " + block);
                referred.clear(block);
                pending.set(block);
            });
            MemoryVolume.this.pins += pins;
        }

        private void maybe() {
            assertTrue(pins == 0, "the pin has to be the last step");
            if (notReadyPerMille > 0 && random.nextInt(1000) < notReadyPerMille) throw NotReady.INSTANCE;
        }

        @Override
        public void lockInode(long ino, LockMode mode) {
            if (ino == 0) throw Errno.ESTALE.failure();
            maybe();
            groups.merge(ino >>> 10, mode, (a, b) -> a == LockMode.WRITE ? a : b);
        }

        @Override
        public void lockRename() {
            maybe();
        }

        private void covered(Key key, boolean change) {
            // Indexes are read without a lock, up to the horizon; an index item and an orphan belong to their inode.
            long ino = switch (key.zone()) {
                case Keys.ZONE_META_SEQ, Keys.ZONE_DATA_SEQ, Keys.ZONE_SEARCH, Keys.ZONE_REMOVED, Keys.ZONE_DELETED -> key.second();
                case Keys.ZONE_POSITION -> key.third();
                case Keys.ZONE_TREE -> key.second() << 10;
                default -> key.first();
            };
            // Of passed transactions nobody writes any more.
            if (key.zone() == Keys.ZONE_GAP || forgets(key)) return;
            boolean is = !change && key.zone() != Keys.ZONE_FS || groups.get(ino >>> 10) == LockMode.WRITE
                    || !change && groups.get(ino >>> 10) == LockMode.READ;
            assertTrue(is, () -> "no lock covers " + key);
        }

        private boolean forgets(Key key) {
            return key.zone() == Keys.ZONE_FORMER || key.zone() == Keys.ZONE_LASTING || key.zone() == Keys.ZONE_REMOVED && key.first() < seq;
        }

        private Key masked(Key key) {
            boolean hashed = key.zone() == Keys.ZONE_FS && (key.type() == Keys.ENTRY || key.type() == Keys.XATTR);
            return collide && hashed ? new Key(key.zone(), key.first(), key.type(), key.second() & 1, key.third()) : key;
        }

        @Override
        public byte[] get(Key key) {
            covered(key, false);
            maybe();
            key = masked(key);
            return changes.containsKey(key) ? changes.get(key) : items.get(key);
        }

        @Override
        public void want(Key key) {}

        @Override
        public Cursor scan(Key first, Key last) {
            covered(first, false);
            maybe();
            var changed = changes.subMap(first, true, last, true);
            var view = changed.isEmpty() ? items.subMap(first, true, last, true) : new TreeMap<>(items.subMap(first, true, last, true));
            changed.forEach((key, value) -> {
                if (value == null) view.remove(key);
                else view.put(key, value);
            });
            var iterator = view.entrySet().iterator();
            int changesSeen = changes.size();
            return new Cursor() {
                Map.Entry<Key, byte[]> entry;

                @Override
                public boolean next() {
                    assertEquals(changesSeen, changes.size(), "the items changed under a cursor");
                    maybe();
                    if (!iterator.hasNext()) return false;
                    entry = iterator.next();
                    if (entry.getKey().zone() == Keys.ZONE_FS) covered(entry.getKey(), false);
                    return true;
                }

                @Override
                public Key key() {
                    return entry.getKey();
                }

                @Override
                public byte[] value() {
                    return entry.getValue();
                }
            };
        }

        @Override
        public void put(Key key, byte[] value) {
            covered(key, true);
            assertTrue(value.length <= 4096);
            changes.put(masked(key), value);
        }

        @Override
        public void create(Key key, byte[] value) {
            var masked = masked(key);
            assertTrue(changes.containsKey(masked) ? changes.get(masked) == null : !items.containsKey(masked), () -> "there already: " + key);
            put(key, value);
        }

        @Override
        public void delete(Key key) {
            covered(key, true);
            changes.put(masked(key), null);
        }

        @Override
        public long seq() {
            return seq;
        }

        @Override
        public long horizon() {
            return seq - 1;
        }

        @Override
        public CommittedItems committed() {
            return MemoryVolume.this.committed();
        }

        @Override
        public long newInodeGroup() {
            maybe();
            return group++ * 1024;
        }

        @Override
        public long lossSeq() {
            return 0;
        }

        @Override
        public long numberOfFile(long dir, long next, GroupEnd end) {
            return next % 1024 == 0 || end.isAt(next - 1, false) ? newInodeGroup() : next;
        }

        @Override
        public void add(Total total, long... counts) {
            if (total.equals(full)) requireRoom(total, counts[Total.ONLINE] + counts[Total.OFFLINE]);
            added.add(total, counts);
        }

        @Override
        public void requireRoom(Total total, long blocks) {
            if (total.equals(full) && blocks > 0) throw Errno.EDQUOT.failure();
        }

        @Override
        public boolean hasLimits() {
            return full != null;
        }

        @Override
        public TotalCounts limited(Total total) {
            return total.equals(full) ? totals.message(total).toBuilder().setLimits(Limits.newBuilder().setHardBlocks(100)).build() : null;
        }

        @Override
        public ServerReply ask(ServerRequest.Builder question) {
            return ServerReply.getDefaultInstance();
        }

        @Override
        public Extent reserveData(long count, long goal, long lead, long room) {
            maybe();
            int from = goal > 0 && goal < blocks && random.nextInt(4) > 0 ? (int) goal : 1 + random.nextInt(blocks - 1);
            for (int round = 0; round < 2; round++, from = 1) {
                for (int block = from; block < blocks; block++) {
                    if (taken(block)) continue;
                    int length = 0;
                    int max = (int) Math.min(count, 1 + random.nextInt(fragmentMax));
                    while (length < max && block + length < blocks && !taken(block + length)) length++;
                    takes.set(block, block + length);
                    return new Extent(block, length);
                }
            }
            throw Errno.ENOSPC.failure();
        }

        /// There is no overwrite reserve here, and so there are no scratch blocks.
        @Override
        public Extent reserveReplacement(long count, long goal) {
            try {
                return reserveData(count, goal, 0, 0);
            } catch (Errno.Failure full) {
                return null;
            }
        }

        @Override
        public void useScratchBlocks() {}

        @Override
        public RuntimeException lackOfData() {
            return Errno.ENOSPC.failure();
        }

        @Override
        public boolean maySplitExtent() {
            return !metadataScarce;
        }

        /// Nobody waits here, for contents or for a commit.
        @Override
        public void contentsCame(long ino, long block, long count) {}

        @Override
        public void answerAfterCommit(long transactionSeq) {}

        @Override
        public SnapshotTx snapshot(RunSet runs, long snapshotSeq) {
            throw Errno.EOPNOTSUPP.failure();
        }

        private boolean taken(int block) {
            return takes.get(block) || reserved.get(block) || referred.get(block) || pending.get(block);
        }

        @Override
        public void referData(Extent extent) {
            refers.set((int) extent.start(), (int) extent.end());
        }

        @Override
        public List<Extent> claimData(int snapshotNr, List<Extent> blocks) {
            // The server gives this answer too when there is no such snapshot.
            return List.of();
        }

        @Override
        public void returnData(Extent extent) {
            returns.set((int) extent.start(), (int) extent.end());
        }

        @Override
        public void freeData(Extent extent) {
            assertTrue(extent.start() > 0 && extent.end() <= blocks);
            assertTrue(frees.get((int) extent.start(), (int) extent.end()).isEmpty(), "freed twice: " + extent);
            frees.set((int) extent.start(), (int) extent.end());
        }

        @Override
        public DataPin pinData(int itemsOfFinish) {
            pins++;
            return new DataPin() {
                @Override
                public BlockDevice device() {
                    return device;
                }

                @Override
                public void release() {
                    synchronized (MemoryVolume.this) {
                        MemoryVolume.this.pins--;
                    }
                }
            };
        }

        @Override
        public boolean metadataLow() {
            return metadataLow;
        }

        @Override
        public long volumeSeconds() {
            return seconds();
        }

        @Override
        public boolean compliance() {
            return compliance;
        }

        @Override
        public boolean metadataScarce() {
            return metadataScarce;
        }

        @Override
        public SpaceReport space() {
            return SpaceReport.newBuilder().setInodeCount(totals.inodes())
                    .setMetadata(Space.newBuilder().setBlockBytes(65_536).setTotal(1000).setFree(900))
                    .setData(Space.newBuilder().setBlockBytes(4096).setTotal(blocks).setFree(blocks - blocksInUse())).build();
        }
    }

    /// Everything keyed by an inode, for the checker.
    List<Map.Entry<Key, byte[]>> range(Key first, Key last) {
        return List.copyOf(items.subMap(first, true, last, true).entrySet());
    }
}
