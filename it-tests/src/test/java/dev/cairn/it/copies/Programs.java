package dev.cairn.it.copies;

import static dev.cairn.it.copies.Block.CELL_BYTES;
import static dev.cairn.it.copies.Block.DATA_CELLS;
import static dev.cairn.it.copies.Scheduler.MILLI;

import com.google.protobuf.ByteString;
import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.AbandonMerge;
import dev.cairn.proto.AcquireLock;
import dev.cairn.proto.ClaimMerge;
import dev.cairn.proto.CommitLog;
import dev.cairn.proto.CompleteMerge;
import dev.cairn.proto.LockMode;
import dev.cairn.proto.LockName;
import dev.cairn.proto.MergeJob;
import dev.cairn.proto.MountRegistered;
import dev.cairn.proto.RegisterMount;
import dev.cairn.proto.ReleaseLock;
import dev.cairn.proto.ReleaseLocks;
import dev.cairn.proto.RunRef;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.SpaceGrant;
import dev.cairn.proto.WriteReport;
import dev.cairn.transaction.items.Key;
import java.lang.foreign.MemorySegment;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.stream.IntStream;

/// What a file system does to blocks, on one mount: it writes, appends into a file's last block under a lock that changes hands, reads,
/// frees, commits, discards and merges. A mount that gets a lock takes the file's list of blocks from the [Oracle].
final class Programs {
    private static final int FILE_BLOCKS_MAX = 6;
    private static final int APPEND_CELLS = 2;
    private static final int INTS_PER_CELL = CELL_BYTES / Integer.BYTES;
    /// Far from the groups that mounts get with inode numbers.
    private static final long FIRST_GROUP = 1L << 40;
    /// All runs have this one key, so each merge exhausts its inputs.
    private static final ByteString KEY = ByteString.copyFrom(new byte[Key.BYTES]);

    private static final class File {
        final int nr;
        final LockName name;
        List<Block> blocks;
        /// Of the lock's grant; 0 without the lock.
        long seq;
        /// Grants up to this one have been given back, perhaps before they came.
        long voidSeq;
        long releasedBy;
        boolean busy;
        boolean revoked;
        boolean dirty;

        File(int nr) {
            this.nr = nr;
            name = LockName.newBuilder().setKind(LockName.Kind.INODE_GROUP).setGroup(FIRST_GROUP + nr).build();
        }
    }

    /// Counts the commits that have been answered and had a change.
    int commits;
    private final History history;
    private final Scheduler time;
    private final SplittableRandom random;
    private final Mount mount;
    private final BlockDevice data;
    private final BlockDevice metadata;
    private final List<File> files = IntStream.range(0, Oracle.FILES).mapToObj(File::new).toList();
    private final ExtentSet dataShare = new ExtentSet();
    private final ExtentSet metadataShare = new ExtentSet();
    private final ArrayDeque<Long> seqs = new ArrayDeque<>();
    private CommitLog.Builder open = CommitLog.newBuilder();
    private boolean commitIsWanted;
    private boolean committing;
    private boolean merging;
    /// Freed blocks are used again first, so that late calls meet newer contents.
    private long goal;

    Programs(History history, Mount mount) {
        this.history = history;
        this.mount = mount;
        time = history.time;
        random = history.random;
        data = mount.io.device(Role.DATA);
        metadata = mount.io.device(Role.METADATA);
    }

    boolean hasStarted() {
        return !seqs.isEmpty();
    }

    void start(MountRegistered registered) {
        seqs.addAll(List.of(registered.getFirstSeq(), registered.getSecondSeq()));
        take(registered.getSpace());
        time.spawn(mount, this::work);
        time.spawn(mount, this::work);
        time.spawn(mount, () -> {
            while (!mount.dead) {
                time.await(() -> commitIsWanted);
                commit();
            }
        });
    }

    private void take(SpaceGrant grant) {
        Extent.of(grant.getDataList()).forEach(dataShare::add);
        Extent.of(grant.getMetadataList()).forEach(metadataShare::add);
    }

    void heard(ServerMessage message) {
        if (message.hasMergeAvailable() && !merging) {
            merging = true;
            time.spawn(mount, this::merge);
        }
        for (var file : files) {
            if (message.getRevokeLock().getName().equals(file.name)) {
                revoked(file, message.getRevokeLock().getSeq());
            }
        }
    }

    // ---- locks

    RegisterMount.Builder tellHoldings(RegisterMount.Builder register) {
        files.stream().filter(file -> file.seq != 0).forEach(file -> register.addHeldBuilder().setName(file.name)
                .setMode(LockMode.LOCK_WRITE).setSeq(file.seq).setReleasedBy(file.releasedBy));
        return register.addAllSeqs(seqs);
    }

    private void lock(File file) {
        time.await(() -> !file.busy && !file.revoked);
        file.busy = true;
        if (file.seq == 0) {
            acquire(file);
            time.await(() -> file.seq != 0);
        }
    }

    private void acquire(File file) {
        var acquire = AcquireLock.newBuilder().setName(file.name).setMode(LockMode.LOCK_WRITE);
        mount.session.ask(ServerRequest.newBuilder().setAcquireLock(acquire), reply -> {
            if (reply.getLockGranted().getSeq() <= file.voidSeq) {
                release(file, reply.getLockGranted().getSeq());
                acquire(file);
            } else {
                file.seq = reply.getLockGranted().getSeq();
                file.blocks = new ArrayList<>(history.oracle.files.get(file.nr));
            }
        });
    }

    private void unlock(File file) {
        file.busy = false;
        if (file.revoked) {
            giveBack(file);
        }
        time.signal(mount);
    }

    private void revoked(File file, long seq) {
        if (seq != file.seq) {
            release(file, seq);
        } else if (!file.revoked) {
            file.revoked = true;
            if (!file.busy) {
                giveBack(file);
            }
        }
    }

    private void giveBack(File file) {
        if (file.dirty || committing) {
            commitIsWanted = true;
        } else {
            release(file, file.seq);
            forget(file);
        }
    }

    private void release(File file, long seq) {
        file.voidSeq = Math.max(file.voidSeq, seq);
        var release = ReleaseLocks.newBuilder().addLocks(ReleaseLock.newBuilder().setName(file.name).setSeq(seq));
        mount.session.ask(ServerRequest.newBuilder().setReleaseLocks(release), _ -> {});
    }

    private static void forget(File file) {
        file.voidSeq = Math.max(file.voidSeq, file.seq);
        file.seq = 0;
        file.revoked = false;
    }

    // ---- programs

    private void work() {
        while (!mount.dead) {
            time.sleep(history.upTo(history.thinkNanos));
            var file = files.get(random.nextInt(3) == 0 ? random.nextInt(files.size()) : mount.node.nr % files.size());
            lock(file);
            for (int steps = 1 + random.nextInt(3); steps > 0; steps--) {
                int choice = random.nextInt(10);
                var loose = file.blocks.stream().filter(block -> !history.oracle.archived.contains(block)).toList();
                if (!file.blocks.isEmpty() && choice < 3) {
                    read(file.blocks.get(random.nextBoolean() ? file.blocks.size() - 1 : random.nextInt(file.blocks.size())));
                } else if (loose.size() > FILE_BLOCKS_MAX || (choice < 5 && !loose.isEmpty())) {
                    open.addDataFreed(file.blocks.remove(file.blocks.indexOf(history.any(loose))).extent().toMessage());
                    file.dirty = true;
                } else {
                    append(file);
                }
            }
            commitIsWanted |= random.nextInt(3) == 0;
            unlock(file);
        }
    }

    private void read(Block block) {
        mount.attempt(() -> mount.checked.read(block, false, found -> {
            if (block.space() == Role.METADATA && !history.oracle.runs.containsValue(block)) {
                return true;
            }
            // The checksum must not hide a copy that is stale by the fault of the protocol.
            history.oracle.checkRead(mount.rid, block, found);
            return block.matches(found);
        }));
    }

    /// Writes new stamps behind the `kept` ones. Returns them all, or null when the write has failed.
    private int[] write(BlockDevice device, long byteOffset, int cells, int stampedCells, int... kept) {
        var stamps = new int[stampedCells];
        var ints = new int[cells * INTS_PER_CELL];
        for (int i = 0; i < stampedCells; i++) {
            stamps[i] = i < kept.length ? kept[i] : history.oracle.newStamp(byteOffset + (long) i * CELL_BYTES);
            ints[i * INTS_PER_CELL] = stamps[i];
        }
        history.writtenBytes += Math.ceilDiv(cells * CELL_BYTES, device.blockBytes()) * (long) device.blockBytes();
        return mount.attempt(() -> {
            if (random.nextBoolean()) {
                mount.writeAsync(device.equals(data) ? Role.DATA : Role.METADATA, byteOffset, ints, random.nextBoolean());
            } else {
                device.write(byteOffset, MemorySegment.ofArray(ints));
            }
        }) ? stamps : null;
    }

    private void append(File file) {
        var tail = file.blocks.isEmpty() ? null : file.blocks.getLast();
        if (tail != null && tail.stamps().length < DATA_CELLS && !history.oracle.archived.contains(tail)) {
            var longer = extend(tail);
            if (longer != null) {
                file.blocks.set(file.blocks.size() - 1, longer);
                file.dirty = true;
                history.faults.appended(mount, longer);
            }
        } else if (!dataShare.isEmpty()) {
            var extent = dataShare.takeUpTo(1 + random.nextInt(2), goal);
            int cells = (int) (extent.count() - 1) * DATA_CELLS + APPEND_CELLS;
            int[] stamps = write(data, extent.start() * data.blockBytes(), (int) extent.count() * DATA_CELLS, cells);
            if (stamps == null) {
                dataShare.add(extent);
                return;
            }
            for (int i = 0; i < extent.count(); i++) {
                file.blocks.add(new Block(Role.DATA, extent.start() + i,
                        Arrays.copyOfRange(stamps, i * DATA_CELLS, Math.min(cells, (i + 1) * DATA_CELLS))));
            }
            open.addDataAllocated(extent.toMessage());
            file.dirty = true;
        }
    }

    /// Returns the block that has the old and the new cells, or null. Half of the appends go by a plan from before a conversion.
    private Block extend(Block tail) {
        int cells = tail.stamps().length;
        long byteOffset = tail.nr() * data.blockBytes();
        if (history.omits(Omission.PARITY_BLOCK_NEVER_CHANGES)) {
            int[] stamps = write(data, byteOffset, DATA_CELLS, cells + APPEND_CELLS, tail.stamps());
            return stamps == null ? null : new Block(Role.DATA, tail.nr(), stamps);
        }
        int[] added = data.acceptsPartialWrite(byteOffset) || random.nextBoolean()
                ? write(data, byteOffset + (long) cells * CELL_BYTES, APPEND_CELLS, APPEND_CELLS) : null;
        if (added != null) {
            return new Block(Role.DATA, tail.nr(), IntStream.concat(IntStream.of(tail.stamps()), IntStream.of(added)).toArray());
        }
        return data.acceptsPartialWrite(byteOffset) || dataShare.isEmpty() ? null : replace(tail);
    }

    private Block replace(Block tail) {
        var extent = dataShare.takeUpTo(1, goal);
        int[] stamps = write(data, extent.start() * data.blockBytes(), DATA_CELLS, tail.stamps().length + APPEND_CELLS);
        if (stamps == null) {
            dataShare.add(extent);
            return null;
        }
        open.addDataAllocated(extent.toMessage()).addDataFreed(tail.extent().toMessage());
        return new Block(Role.DATA, extent.start(), stamps);
    }

    // ---- commits and merges

    boolean flush() {
        return mount.attempt(data::flush) && mount.attempt(metadata::flush);
    }

    private Block writeRun(long block) {
        int[] stamps = write(metadata, block * metadata.blockBytes(), metadata.blockBytes() / CELL_BYTES, 1);
        return stamps == null ? null : new Block(Role.METADATA, block, stamps);
    }

    private static RunRef.Builder run(long id, Block block) {
        return RunRef.newBuilder().setRunId(id).setFirstKey(KEY).setLastKey(KEY).setItems(1).setMinSeq(id).setMaxSeq(id).setDataBlocks(1)
                .addExtents(block.extent().toMessage());
    }

    private List<WriteReport> reports(Omission without) {
        var reports = history.omits(without) ? List.<WriteReport>of() : mount.chunks.reports();
        if (!reports.isEmpty()) {
            history.count(without == Omission.REPORT_WITH_THE_COMMIT ? "commits with reports" : "merges with reports");
        }
        return reports;
    }

    private void commit() {
        commitIsWanted = false;
        committing = true;
        long seq = seqs.getFirst();
        var commit = open.setTransactionSeq(seq);
        open = CommitLog.newBuilder();
        var frozen = new TreeMap<Integer, List<Block>>();
        for (var file : files.stream().filter(one -> one.dirty).toList()) {
            frozen.put(file.nr, List.copyOf(file.blocks));
            file.dirty = false;
        }
        long fallocated = giveUpSpace(commit);
        var run = metadataShare.isEmpty() || random.nextBoolean() ? null : writeLog(commit);
        while (!flush()) {
            time.sleep(100 * MILLI);
        }
        var released = files.stream().filter(file -> file.revoked && file.seq != 0 && !file.busy && !file.dirty).toList();
        released.forEach(file -> commit.addReleasedBuilder().setName(file.name).setSeq(file.seq).setChanged(true));
        var request = ServerRequest.newBuilder().setCommitLog(commit).addAllWrites(reports(Omission.REPORT_WITH_THE_COMMIT));
        long nr = mount.session.ask(request, reply -> {
            released.forEach(file -> {
                file.releasedBy = 0;
                forget(file);
            });
            seqs.add(reply.getCommitted().getNextSeq());
            seqs.removeFirst();
            take(reply.getCommitted().getSpace());
            committing = false;
        });
        released.forEach(file -> file.releasedBy = nr);
        history.oracle.expect(mount.rid, nr, () -> {
            frozen.forEach(history.oracle.files::set);
            history.oracle.fallocatedBlocks += fallocated;
            if (run != null) {
                history.oracle.runs.put(seq, run);
            }
        });
        time.await(() -> !committing);
        commits++;
        if (commit.getDataFreedCount() > 0) {
            time.spawn(mount, () -> Extent.of(commit.getDataFreedList()).forEach(this::discard));
        }
    }

    private Block writeLog(CommitLog.Builder commit) {
        var extent = metadataShare.takeUpTo(1, 0);
        var run = writeRun(extent.start());
        if (run == null) {
            metadataShare.add(extent);
        } else {
            commit.setRun(run(commit.getTransactionSeq(), run).setOwnerRid(mount.rid));
        }
        return run;
    }

    /// Returns some blocks to the server, or fills the volume with blocks that are never written.
    ///
    /// @return the number of the latter
    private long giveUpSpace(CommitLog.Builder commit) {
        if (history.fills && dataShare.blocks() > 4) {
            var taken = dataShare.take(dataShare.blocks() - 4, Integer.MAX_VALUE);
            commit.addAllDataAllocated(Extent.messages(taken));
            return Extent.blocks(taken);
        }
        if (random.nextInt(6) == 0 && !dataShare.isEmpty()) {
            commit.addAllDataReturned(Extent.messages(dataShare.takeLowest(random.nextBoolean() ? 1 : dataShare.blocks())));
        }
        return 0;
    }

    private void discard(Extent freed) {
        int together = history.omits(Omission.PARITY_DISCARD_ROUNDS_INWARDS) ? data.sectorBlocks(freed.start() * data.blockBytes()) : 1;
        mount.attempt(() -> data.discard(new Extent(freed.start() / together * together, together)));
        dataShare.add(freed);
        goal = freed.start();
    }

    private void merge() {
        MergeJob job = mount.await(ServerRequest.newBuilder().setClaimMerge(ClaimMerge.getDefaultInstance()), () -> {}).getMergeJob();
        if (job.getJobId() != 0) {
            var inputs = job.getInputsList().stream().map(RunRef::getRunId).toList();
            var input = history.oracle.runs.get(inputs.get(random.nextInt(inputs.size())));
            if (input != null) {
                read(input);
            }
            var output = writeRun(job.getSpace(0).getStart());
            if (output == null || !mount.attempt(metadata::flush)) {
                mount.await(ServerRequest.newBuilder().setAbandonMerge(AbandonMerge.newBuilder().setJobId(job.getJobId())), () -> {});
            } else {
                var done = CompleteMerge.newBuilder().setJobId(job.getJobId())
                        .setOutput(run(job.getOutputRunId(), output).setLevel(job.getTargetLevel()));
                inputs.forEach(id -> done.addInputsBuilder().setRunId(id).setExhausted(true));
                mount.await(ServerRequest.newBuilder().setCompleteMerge(done).addAllWrites(reports(Omission.REPORT_WITH_THE_MERGE)), () -> {
                    inputs.forEach(history.oracle.runs::remove);
                    history.oracle.runs.put(job.getOutputRunId(), output);
                });
            }
        }
        merging = false;
    }

    /// Reads every committed block, and then says so.
    void readEverything(Runnable then) {
        time.spawn(mount, () -> {
            for (var file : files) {
                lock(file);
                List.copyOf(file.blocks).forEach(this::read);
                unlock(file);
            }
            then.run();
        });
    }
}
