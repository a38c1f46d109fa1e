package dev.cairn.maintenance.scrub;

import dev.cairn.allocator.Stripes;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.filesystem.Digests;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.Mapping;
import dev.cairn.filesystem.UncheckedNote;
import dev.cairn.filesystem.data.Scrubbing;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.proto.DiskScrub;
import dev.cairn.proto.ScrubProgress;
import dev.cairn.proto.ScrubSuspect;
import dev.cairn.replication.io.Route;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.Copy;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.run.KeySearch;
import dev.cairn.transaction.run.RunScrub;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;

/// The next part of what one device has, with all that is needed to check it. It is collected from committed items and without locks:
/// first the runs, then the files, and then the same for each snapshot, from the newest on, less what the one before has.
///
/// Blocks may move meanwhile to a file that the pass has left behind, or that is younger than the pass. So a **last round** goes through
/// the live volume and the recent snapshots again, and reads only what files have received since the pass began ([UncheckedNote]).
final class Window {
    static final int PIECE_BYTES_MAX = 1 << 20;
    private static final int BLOCK = Sizes.BLOCK_BYTES;
    private static final int PIECE_BLOCKS_MAX = PIECE_BYTES_MAX / BLOCK;
    /// Of a piece with its file and its digest, but without its checksums.
    private static final int PIECE_HEAP_BYTES = 288;
    /// So many extents of a file decide which machine hashes it.
    private static final int SAMPLED_EXTENTS = 16;

    /// Consecutive blocks in one replica, or in the fragments of one code.
    ///
    /// @param copy       the replica, or the leader of the fragments
    /// @param sources    the copies that are read
    /// @param order      pieces are read in this order. It is the offset on the device, unless a digest needs another piece first
    /// @param shareBytes its size divided by the number of copies, so that progress counts each block once
    record Piece(Copy copy, List<Copy> sources, long block, int bytes, long order, int shareBytes, Contents contents) {
        long deviceOffset() {
            return copy.byteOffset(block);
        }

        long deviceEnd() {
            return deviceOffset() + bytes / copy.k();
        }
    }

    /// What a piece should hold.
    sealed interface Contents {}

    record OfRun(RunScrub.Block block) implements Contents {}

    /// @param leads of all copies, this one stands for the file: it is noted, and gets the checksums that it lacks
    record OfFile(SweptFile file, long first, long[] sums, boolean leads) implements Contents {}

    /// A piece on another device, which is read only for the file's first digest.
    record ForDigest(SweptFile file, long first, long[] sums) implements Contents {}

    final List<Piece> pieces = new ArrayList<>();
    /// Those that this device leads or hashes, in the order of their numbers.
    final ArrayDeque<SweptFile> files = new ArrayDeque<>();
    /// What the items themselves give reason to inspect.
    final ArrayDeque<ScrubSuspect> suspects = new ArrayDeque<>();
    /// Where the next window begins.
    final ScrubProgress.Builder end;
    final int snapshotNr;
    final DiskScrub disk;
    private final ScrubView live;
    private final FragmentLeaders leaders;
    /// Null when the snapshot has been deleted.
    private final ScrubView view;
    private ScrubView newerView;
    private ReadTx items;
    private ReadTx newer;
    private RunScrub runs;
    private KeySearch.Walk candidates;
    private Inode inode;
    private SweptFile file;
    /// Of the file's present extent, with all its fragments.
    private Route unfolded;
    private long heapBytes;
    private long shareBytes;
    private long skippedInos;
    private boolean full;
    private boolean last;
    private boolean rereadsChangedFiles;
    /// The present file's blocks from this one on are not part of the pass.
    private long endBlock = Long.MAX_VALUE;

    /// @param before null, or the window that has ended at this place, perhaps within a file
    Window(ScrubView live, DiskScrub disk, ScrubProgress from, Window before) {
        this.live = live;
        this.disk = disk;
        leaders = before != null ? before.leaders : live.map(map -> new FragmentLeaders(disk, map));
        end = from.toBuilder();
        snapshotNr = from.getSnapshot();
        view = live.inOrNull(snapshotNr);
        newerView = snapshotNr == 0 ? null : live.inOrNull(from.getNewerSnapshot());
        if (before != null) {
            inode = before.inode;
            file = before.file;
            endBlock = before.endBlock;
        }
        if (before == null || before.snapshotNr != snapshotNr) {
            // It also brings what other mounts have changed.
            long horizon = live.get(ReadTx::horizon);
            if (from.getHorizon() == 0) {
                end.setHorizon(horizon).setLastRun(live.get(ReadTx::committed).scrub().lastRun());
            }
        }
    }

    boolean isFull() {
        return full;
    }

    boolean isLast() {
        return last;
    }

    /// Collects until the window is full, or until that instant of [ScrubView#nowNanos].
    ///
    /// @param rereads the last round cannot rely on the files' notes
    void collect(long heapBytesMax, long shareBytesMax, long untilNanos, boolean rereads) {
        rereadsChangedFiles = rereads;
        if (view == null || (end.getIno() != 0 && !hasData())) {
            nextSnapshot();
        } else {
            look(false);
            do {
                advance();
                full |= heapBytes >= heapBytesMax || shareBytes >= shareBytesMax;
            } while (!full && live.nowNanos() - untilNanos < 0);
        }
        if (full) {
            pieces.sort(Comparator.comparingLong(Piece::order));
        }
    }

    private boolean hasData() {
        return live.map(map -> map.chunks(Role.DATA).stream().anyMatch(this::isWanted));
    }

    private boolean isWanted(Chunk chunk) {
        return chunk != null && chunk.isOn(disk.getDevice()) && !(disk.getLeavingOnly() && chunk.leaving().isEmpty());
    }

    private void look(boolean newest) {
        items = view.committed(newest);
        newer = newerView == null ? null : newerView.committed(newest);
        runs = newer == null ? items.committed().scrub() : items.committed().scrub().without(newer.committed().scrub());
        candidates = items.committed().search(live.files, newer == null ? null : newer.committed());
    }

    private void advance() {
        try {
            try {
                addNext();
            } catch (CommittedItems.Unreadable perhapsMerged) {
                look(true);
                addNext();
            }
        } catch (CommittedItems.Unreadable | Errno.Failure e) {
            live.requireWorking();
            skipUnreadable(e);
        }
    }

    private void skipUnreadable(RuntimeException why) {
        if (inode != null) {
            suspect(ScrubSuspect.newBuilder().setIno(inode.ino).setUnreadable("its metadata cannot be read (EIO)"));
            leaveFile();
            return;
        }
        if (skippedInos == 0) {
            skipped(end.getIno(), why.getMessage());
        }
        // Nothing tells where the damaged block's inodes end.
        skippedInos += 1 + skippedInos / 8;
        end.setIno(end.getIno() + skippedInos).clearOffset();
        if (end.getIno() <= 0 || view.isDeleted()) {
            nextSnapshot();
        }
    }

    private void skipped(long firstIno, String why) {
        suspect(ScrubSuspect.newBuilder().setUnreadable("files from inode %d on were skipped: %s".formatted(firstIno, why)));
    }

    private void suspect(ScrubSuspect.Builder suspect) {
        suspects.add(suspect.setSnapshot(snapshotNr).build());
        heapBytes += PIECE_HEAP_BYTES;
    }

    private void addNext() {
        if (end.getIno() == 0) {
            addRunBlock();
        } else if (inode == null && isLastRound() && !end.getRereadsChangedFiles()) {
            findNotedFile();
        } else if (inode == null) {
            findFile();
        } else {
            addFileBlocks();
        }
    }

    /// A snapshot that is younger than the pass counts too: it may have the blocks of a file that was deleted ahead of the pass.
    private void nextSnapshot() {
        int next = (isLastRound() ? live.snapshotNrsAfter(end.getReceivedAfterSeq()) : live.snapshotNrs()).stream()
                .filter(nr -> snapshotNr == 0 || nr < snapshotNr).max(Integer::compare).orElse(0);
        full = true;
        last = next == 0 && isLastRound();
        inode = null;
        if (next == 0 && !last) {
            end.setReceivedAfterSeq(end.getHorizon()).setRereadsChangedFiles(rereadsChangedFiles);
        }
        if (!last) {
            end.setNewerSnapshot(snapshotNr).setSnapshot(next).setLastSnapshot(Math.max(next, end.getLastSnapshot()))
                    .setLastRun(Long.MAX_VALUE).clearRun().clearRunBlock().setIno(isLastRound() ? Inode.ROOT_INO : 0).clearOffset();
        }
    }

    private boolean isLastRound() {
        return end.hasReceivedAfterSeq();
    }

    private void addRunBlock() {
        var block = runs.next(end.getRun(), end.getRunBlock());
        if (block == null || block.run() > end.getLastRun()) {
            end.setIno(Inode.ROOT_INO);
            full = true;
            return;
        }
        var route = live.route(Role.METADATA, new Extent(block.address(), 1));
        for (var copy : ownCopies(route)) {
            add(route, copy, RunScrub.BLOCK_BYTES, copy.byteOffset(block.address()), new OfRun(block));
        }
        if (copyCount(route) == 0) {
            suspect(ScrubSuspect.newBuilder().setRun(block.run()).setRunBlock(block.ordinal()));
        }
        end.setRun(block.run()).setRunBlock(block.ordinal() + 1);
    }

    private static int copyCount(Route route) {
        return route.targets().size() + route.away().size();
    }

    private List<Copy> ownCopies(Route route) {
        return !live.map(map -> isWanted(map.chunkAt(route.space(), route.blocks().start()))) ? List.of()
                : Stream.concat(route.targets().stream(), route.away().stream()).map(Route.Target::copy)
                        .filter(copy -> copy.device() == disk.getDevice()).toList();
    }

    private void add(Route route, Copy copy, int bytes, long order, Contents contents) {
        int share = contents instanceof ForDigest ? 0 : Math.ceilDiv(bytes, copyCount(route));
        var sources = FragmentLeaders.readWith(copy, unfolded);
        // Neighbours share one list.
        sources = !pieces.isEmpty() && pieces.getLast().sources.equals(sources) ? pieces.getLast().sources : sources;
        pieces.add(new Piece(copy, sources, route.blocks().start(), bytes, order, share, contents));
        heapBytes += PIECE_HEAP_BYTES + (long) bytes / BLOCK * Long.BYTES;
        shareBytes += pieces.getLast().shareBytes;
    }

    private void findFile() {
        var next = candidates.skip(Keys.inode(end.getIno()));
        if (next != null && next.first() != end.getIno()) {
            end.setIno(next.first()).clearOffset();
        }
        inode = next == null ? null : Scrubbing.nextInode(items, end.getIno(), ino -> skipped(ino, "their metadata is lost"));
        skippedInos = 0;
        endBlock = Long.MAX_VALUE;
        enterFile(inode != null && (isLastRound() ? inode.dataSeq > end.getReceivedAfterSeq() : inode.createdSeq <= end.getHorizon()));
    }

    private void findNotedFile() {
        var noted = UncheckedNote.list(items, end.getIno(), 1).firstEntry();
        inode = noted == null ? null : Scrubbing.nextInode(items, noted.getKey(), _ -> {});
        skippedInos = 0;
        enterFile(noted != null && noted.getValue().seq() > end.getReceivedAfterSeq());
        if (inode != null) {
            end.setOffset(Math.max(end.getOffset(), Math.min(noted.getValue().first(), inode.size / BLOCK) * BLOCK));
            endBlock = noted.getValue().end();
        }
    }

    private void enterFile(boolean isWanted) {
        if (inode == null) {
            full = true;
            // A snapshot that is made while these pieces are read may keep a suspect that the live file has replaced by its inspection.
            if (snapshotNr != 0 || pieces.isEmpty()) {
                nextSnapshot();
            }
            return;
        }
        if (inode.ino != end.getIno()) {
            end.setIno(inode.ino).clearOffset();
        }
        file = new SweptFile(inode, end.getOffset() == 0 && !isLastRound());
        if (inode.onlineBlocks == 0 || inode.deleted() || !isWanted) {
            leaveFile();
        }
    }

    private void leaveFile() {
        end.setIno(inode.ino + 1).clearOffset();
        inode = null;
    }

    /// The pass keeps the inode as it found it, so it does not follow a file that grows.
    private void addFileBlocks() {
        var extent = Scrubbing.nextOnline(items, inode, end.getOffset());
        if (extent == null || extent.first() >= endBlock) {
            leaveFile();
            return;
        }
        unfolded = live.route(Role.DATA, extent.blocks());
        var route = live.map(map -> leaders.fold(unfolded, map));
        var part = extent.slice(extent.first(), extent.first() + route.blocks().count());
        var own = ownCopies(route);
        if (copyCount(route) == 0) {
            suspect(file.suspect(part.first(), part.count()));
        }
        if (file.hashes() && !goesOnHashing(route, part, own)) {
            file.forgoDigest();
        }
        if ((!own.isEmpty() || file.hashes()) && part.count() > PIECE_BLOCKS_MAX && !wasReadBefore(part)) {
            part = part.slice(part.first(), part.first() + PIECE_BLOCKS_MAX);
        }
        if (own.isEmpty() && file.hashes()) {
            addForDigest(route, part);
        } else if (!own.isEmpty() && part.count() <= PIECE_BLOCKS_MAX && !wasReadBefore(part)) {
            addPart(route, own, part);
        }
        if (file.hashes()) {
            reportOnFile();
        }
        if (end.getOffset() == 0 && isOfLiveScrub() && counts(part)) {
            end.setFiles(end.getFiles() + 1);
        }
        end.setOffset(part.end() * BLOCK);
    }

    private boolean isOfLiveScrub() {
        return snapshotNr == 0 && disk.getVerifyVersion() == 0 && !isLastRound();
    }

    private Copy drawn(Stream<Copy> copies) {
        return drawn(copies, inode.ino);
    }

    private static Copy drawn(Stream<Copy> copies, long lot) {
        var sorted = copies.sorted().toList();
        return sorted.get(Math.floorMod(lot, sorted.size()));
    }

    /// It does not depend on which devices are in, or a pass that returns would count files that another one has counted.
    private boolean counts(Mapping first) {
        var chunk = live.map(map -> map.chunkAt(Role.DATA, first.place()));
        return chunk != null && drawn(chunk.copies().stream()).device() == disk.getDevice();
    }

    /// Other devices are read only for a file that has no digest yet, or no checksums.
    private boolean goesOnHashing(Route route, Mapping part, List<Copy> own) {
        if (!isOfLiveScrub() || route.targets().isEmpty() || own.size() > 1 || disk.getIsOut()) {
            return false;
        }
        try {
            return end.getOffset() == 0 ? !own.isEmpty() && own.contains(hasher(route, part))
                    : !own.isEmpty() || Digests.known(items, inode) == null
                            || Scrubbing.lacksAny(Scrubbing.sums(items, inode.ino, part.slice(part.first(), part.first() + 1)));
        } catch (Errno.Failure lost) {
            // The blocks before the lost item can still be checked.
            return false;
        }
    }

    /// One of the copies of a file's beginning, on a machine that has most of the rest. Mostly that machine has written the file.
    private Copy hasher(Route route, Mapping first) {
        var nodes = new ArrayList<String>();
        var extent = first.count() < inode.onlineBlocks ? first : null;
        for (int i = 0; extent != null && i < SAMPLED_EXTENTS; i++) {
            live.route(Role.DATA, extent.blocks()).targets().stream().map(Window::node).distinct().forEach(nodes::add);
            extent = Scrubbing.nextOnline(items, inode, extent.end() * BLOCK);
        }
        int most = route.targets().stream().mapToInt(target -> Collections.frequency(nodes, node(target))).max().orElseThrow();
        return drawn(route.targets().stream().filter(target -> Collections.frequency(nodes, node(target)) == most).map(Route.Target::copy));
    }

    private static String node(Route.Target target) {
        return target.device().getNodeId();
    }

    private void addForDigest(Route route, Mapping part) {
        var device = live.map(map -> map.device(disk.getDevice()));
        var near = route.targets().stream().filter(target -> device != null && node(target).equals(device.getNodeId())).toList();
        var sums = Scrubbing.sums(items, inode.ino, part);
        // The replicas take turns by the stripe, or one disk of each pair would do all these reads.
        var copy = drawn((near.isEmpty() ? route.targets() : near).stream().map(Route.Target::copy), part.place() / Stripes.BLOCKS);
        add(route, copy, sums.length * BLOCK, file.order(0), new ForDigest(file, part.first(), sums));
    }

    private void addPart(Route route, List<Copy> own, Mapping part) {
        var sums = Scrubbing.sums(items, inode.ino, part);
        var leader = isOfLiveScrub() && !route.targets().isEmpty() ? drawn(route.targets().stream().map(Route.Target::copy)) : null;
        for (var copy : own) {
            boolean leads = copy.equals(leader);
            if (leads) {
                lead(part);
            }
            add(route, copy, sums.length * BLOCK, file.order(copy.byteOffset(part.place())), new OfFile(file, part.first(), sums, leads));
        }
    }

    private void reportOnFile() {
        if (files.peekLast() != file) {
            files.add(file);
        }
    }

    private void lead(Mapping part) {
        reportOnFile();
        long stretch = part.first() / PIECE_BLOCKS_MAX;
        if (file.countExtentIn(stretch) == Backfill.FRAGMENTED_EXTENTS && items.space().getSnapshotCount() == 0) {
            suspect(file.suspect(stretch * PIECE_BLOCKS_MAX, PIECE_BLOCKS_MAX));
        }
    }

    private boolean wasReadBefore(Mapping part) {
        try {
            return newer != null && Scrubbing.shares(newer, inode.ino, Math.min(inode.size, part.end() * BLOCK), part);
        } catch (CommittedItems.Unreadable | Errno.Failure mergedDeletedOrDamaged) {
            newer = null;
            newerView = newerView.isDeleted() ? null : newerView;
            return false;
        }
    }
}
