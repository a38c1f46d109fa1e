package dev.cairn.maintenance.compaction;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.allocator.Stripes;
import dev.cairn.block.DeviceException;
import dev.cairn.block.Extent;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.Mapping;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.Scrubbing;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.maintenance.scrub.ScrubView;
import dev.cairn.proto.CompactionRound;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Executor;
import java.util.function.LongConsumer;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Moves the blocks of files out of the ranges of a round of compaction. No item leads from a block to its file, so it walks over all
/// committed extents without locks, and locks only the files that it moves. What it cannot move stays for a later round.
/// One thread makes the steps, and a step moves a piece of several files at once, because each read waits for a seek.
@NullMarked
final class Compactor {
    static final int FILES_AT_ONCE = 8;
    private static final Logger LOG = LoggerFactory.getLogger(Compactor.class);
    private static final int ITEMS_PER_STEP = 1024;
    /// The walk for further files pauses at so many parts.
    private static final int WAITING_PARTS_MAX = 4096;
    private static final int MOVE_BLOCKS_MAX = Stripes.BLOCKS;
    private static final ThreadLocal<MemorySegment> BUFFERS =
            ThreadLocal.withInitial(() -> Arena.ofAuto().allocate((long) MOVE_BLOCKS_MAX * Sizes.BLOCK_BYTES, Sizes.BLOCK_BYTES));

    private final ScrubView live;
    private final LongConsumer movedBytes;
    private final Executor movers;
    /// By inode, the parts that have yet to move.
    private final Map<Long, Deque<Mapping>> moves = new LinkedHashMap<>();
    private long roundId;
    private ExtentSet ranges = new ExtentSet();
    /// The walk goes on at this block of this file.
    private long nextIno = Inode.ROOT_INO;
    private long nextBlock;
    /// The walk is a circle that begins where the last one stopped, so rounds that are cut short still reach every file.
    private long firstIno;
    private boolean wrapped;
    private boolean walked;
    private boolean needsNewest;

    Compactor(ScrubView live, Executor movers, LongConsumer movedBytes) {
        this.movers = movers;
        this.live = live;
        this.movedBytes = movedBytes;
    }

    /// Does a little of the work, and returns whether there was any.
    boolean step() throws DeviceException {
        var orders = live.chunks().compaction;
        var round = orders.pending().orElse(null);
        boolean able = !live.readOnly.getAsBoolean();
        orders.setAble(able);
        if (round == null || !able) {
            return false;
        }
        if (!advance(round)) {
            orders.finish(round);
        }
        return true;
    }

    /// Returns false when nothing is left to do in the round.
    boolean advance(CompactionRound round) throws DeviceException {
        if (round.getId() != roundId) {
            begin(round);
        } else if (!walked && moves.size() < FILES_AT_ONCE && moves.values().stream().mapToInt(Deque::size).sum() < WAITING_PARTS_MAX) {
            walk();
        } else if (!moves.isEmpty()) {
            moveSome();
        } else {
            return false;
        }
        return true;
    }

    private void begin(CompactionRound round) {
        roundId = round.getId();
        ranges = new ExtentSet(Extent.of(round.getBlocksList()));
        moves.clear();
        goTo(nextIno);
        firstIno = nextIno;
        wrapped = false;
        walked = false;
        needsNewest = true;
    }

    private void goTo(long ino) {
        nextIno = ino;
        nextBlock = 0;
    }

    private void walk() {
        var items = live.committed(needsNewest);
        try {
            var candidates = items.committed().search(live.files, null);
            for (int left = ITEMS_PER_STEP; left > 0 && !walked; left--) {
                var next = candidates.skip(Keys.inode(nextIno));
                var inode = next == null ? null : Scrubbing.nextInode(items, next.first(), _ -> {});
                if (wrapped && (inode == null || inode.ino >= firstIno)) {
                    walked = true;
                } else if (inode == null) {
                    wrapped = true;
                    goTo(Inode.ROOT_INO);
                    break;
                } else {
                    left -= findMoves(items, inode, left);
                }
            }
            needsNewest = false;
        } catch (CommittedItems.Unreadable | Errno.Failure e) {
            // A merge may have freed the block. Only the newest manifest proves damage, which is the scrub's to report.
            if (needsNewest) {
                LOG.warn("compaction skips inode {}, whose metadata cannot be read: {}", nextIno, e.getMessage());
                goTo(nextIno + 1);
            }
            needsNewest = true;
        }
    }

    /// Returns how many extents it has looked at.
    private int findMoves(ReadTx items, Inode inode, int extentsMax) {
        if (inode.ino != nextIno) {
            goTo(inode.ino);
        }
        var extents = Scrubbing.extentsFrom(items, inode, nextBlock);
        for (int count = 0; count < extentsMax; count++) {
            var extent = extents.get();
            if (extent == null) {
                goTo(inode.ino + 1);
                return count;
            }
            nextBlock = extent.end();
            if (Scrubbing.isMovable(extent)) {
                for (var blocks : ranges.within(extent.place(), extent.blocks().end(), Integer.MAX_VALUE)) {
                    long first = extent.first() + blocks.start() - extent.place();
                    moves.computeIfAbsent(inode.ino, _ -> new ArrayDeque<>()).add(extent.slice(first, first + blocks.count()));
                }
            }
        }
        return extentsMax;
    }

    private void moveSome() throws DeviceException {
        var running = new ArrayList<CompletableFuture<Void>>();
        for (var file : moves.entrySet()) {
            if (running.size() == FILES_AT_ONCE || running.stream().anyMatch(CompletableFuture::isCompletedExceptionally)) {
                break;
            }
            running.add(CompletableFuture.runAsync(() -> moveNext(file.getKey(), file.getValue()), movers));
        }
        try {
            CompletableFuture.allOf(running.toArray(CompletableFuture<?>[]::new)).join();
        } catch (CompletionException e) {
            if (e.getCause() instanceof DeviceException cause) {
                throw cause;
            }
            if (e.getCause() instanceof Error cause) {
                throw cause;
            }
            throw e.getCause() instanceof RuntimeException cause ? cause : e;
        } finally {
            moves.values().removeIf(Deque::isEmpty);
        }
    }

    void moveNext(long ino, Deque<Mapping> parts) {
        var part = parts.removeFirst();
        try {
            long doneBlocks = part.unwritten() ? live.moveUnwritten(ino, part)
                    : rewrite(ino, part.slice(part.first(), Math.min(part.end(), part.first() + MOVE_BLOCKS_MAX)));
            if (doneBlocks < part.count()) {
                parts.addFirst(part.slice(part.first() + doneBlocks, part.end()));
            }
        } catch (DeviceException e) {
            throw new CompletionException(e);
        } catch (Errno.Failure e) {
            if (e.errno() != Errno.ESTALE && e.errno() != Errno.ENOSPC) {
                throw e;
            }
        }
    }

    /// Returns how many blocks have moved, or have to stay.
    private long rewrite(long ino, Mapping part) throws DeviceException {
        var buffer = BUFFERS.get();
        var read = new DataPlan();
        live.get(tx -> {
            Scrubbing.planRead(tx, ino, part, read);
            return read;
        });
        var damage = live.read(read, buffer, live.chunks().urgency().compaction());
        if (damage != null) {
            LOG.warn("compaction leaves inode {} at offset {} in its place: {}; run 'cairn scrub start DIR'", ino, read.offset(), damage);
            return part.count();
        }
        var write = new DataPlan();
        if (!live.move(read, write, buffer, plan -> Scrubbing.places(plan).stream().noneMatch(ranges::overlaps))) {
            return part.count();
        }
        movedBytes.accept(write.bytes());
        return Math.ceilDiv(write.bytes(), Sizes.BLOCK_BYTES);
    }
}
