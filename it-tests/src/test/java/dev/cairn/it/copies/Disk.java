package dev.cairn.it.copies;

import static dev.cairn.it.copies.Block.CELL_BYTES;

import com.google.protobuf.ByteString;
import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceCall;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.DeviceLayer;
import dev.cairn.block.DeviceOperation;
import dev.cairn.block.Extent;
import dev.cairn.block.SimulatedGate;
import dev.cairn.block.UnreachableException;
import dev.cairn.proto.DevicesHeard;
import dev.cairn.proto.GatesWanted;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.map.Code;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.stream.IntStream;

/// A device with a volatile cache, behind the real core of a gate. A loss of power tears a sector into old and new cells.
class Disk {
    static final int FIRST_BYTE = 64 << 10;
    private static final int SECTOR_CELLS = Code.SECTOR_BYTES / CELL_BYTES;
    /// Long enough for a whole commit to overtake a write-back.
    private static final int WRITE_BACK_LATENCIES_MAX = 8;

    private record Image(int[] cells, long generation) {}

    /// For the gate of one opening.
    private final class GateMachine implements SimulatedGate.Machine {
        @Override
        public long nowNanos() {
            return history.time.nowNanos();
        }

        @Override
        public void after(long nanos, Runnable task) {
            var at = gate;
            history.time.after(nanos, history.time.always, () -> {
                if (gate == at) {
                    task.run();
                }
            });
        }

        @Override
        public long writeBackNanos() {
            history.count("write-backs");
            return history.upTo(WRITE_BACK_LATENCIES_MAX * history.latencyNanos);
        }

        @Override
        public boolean hidesRefusals() {
            return history.omits(Omission.REFUSAL_IS_NO_FLUSH);
        }
    }

    Node node;
    final ByteString uuid;
    /// What a read finds, and what a loss of power leaves.
    final int[] cached;
    final int[] durable;
    /// The cells of bad sectors. Such a sector fails reads and partial writes until it is written whole.
    final BitSet unreadable = new BitSet();
    /// The cells that an old image has changed. Null when the server has heard of that.
    TreeSet<Integer> erased;
    long erasedBeforeOpening;
    long stallsUntil;
    /// What each read takes beyond the usual.
    long slowReadNanos;
    int writesToFail;
    /// The next so many writes are acknowledged, and land nowhere or at another place.
    int writesToLose;
    /// How long a bad sector takes to fail. The disk does nothing else meanwhile.
    long errorNanos;
    /// The next so many writes or discards hang in the device, or are held up on their way.
    int callsToHang;
    int callsToHold;
    int linksToBreak;
    /// Whether the node often doubts a link when a call's turn has come, and refuses the call.
    boolean doubtsLinks;
    boolean failsFlush;
    boolean destroyed;
    /// Whether the disk remembers which damage readers have met.
    boolean notesDamage;
    long opening;
    long generation = 1;

    private final World history;
    private final BitSet dirty = new BitSet();
    private final List<Link.Transfer> inside = new ArrayList<>();
    /// Null while the node is down.
    private SimulatedGate gate;
    private long wantedVersion;
    private long confirmedVersion;
    private boolean failed;
    private Image image;

    private long retriesSince;
    private long retriesUntil;
    /// The generation of the image to which the running disk was reverted, until the next opening; otherwise 0.
    private long revertedTo;
    /// The opening that shows the server the reverted disk, until the journal has it; otherwise 0.
    private long revertedOpening;
    /// By first cell, the blocks whose damage has been met; and by cell, the event of its last write.
    private final Map<Integer, Block> met = new HashMap<>();
    private final Map<Integer, Long> writtenInEvent = new HashMap<>();
    Disk(World history, Node node, int index, int bytes) {
        this.history = history;
        this.node = node;
        uuid = ByteString.copyFromUtf8("disk %11d".formatted(index));
        cached = new int[bytes / CELL_BYTES];
        durable = new int[bytes / CELL_BYTES];
    }

    @Override
    public String toString() {
        var device = history.device(this);
        return device == null ? "a new device" : "device " + device.getNr();
    }

    VolumeDevice.Builder describe() {
        return VolumeDevice.newBuilder().setUuid(uuid).setFirstByte(FIRST_BYTE).setEndByte((long) cached.length * CELL_BYTES)
                .setNodeId(history.omits(Omission.PARITY_SPREAD_OVER_MACHINES) ? uuid.toStringUtf8() : node.id)
                .setNodeIncarnation(node.incarnation).setOpening(opening).setGeneration(generation);
    }

    // ---- the node's side

    void open() {
        generation = revertedTo == 0 ? generation : revertedTo;
        revertedTo = 0;
        gate = destroyed ? null : new SimulatedGate(history.hasWriteBacks ? new GateMachine() : null);
        opening += history.omits(Omission.FLUSH_IN_THE_SAME_OPENING) && opening > 0 ? 0 : 1;
        wantedVersion = 0;
        confirmedVersion = 0;
        if (gate != null && !history.isPair()) {
            gate.requireMap(DeviceCall.ANY_MAP, () -> {});
        }
    }

    void close(boolean losesPower) {
        gate = null;
        List.copyOf(inside).forEach(transfer -> answer(transfer, new UnreachableException("the node has ended", null)));
        if (losesPower || failed) {
            boolean keepsSome = history.random.nextBoolean();
            dirty.stream().forEach(cell -> {
                cached[cell] = keepsSome && history.random.nextBoolean() ? cached[cell] : durable[cell];
                durable[cell] = cached[cell];
            });
            dirty.clear();
        }
        failed = false;
    }

    void takeImage() {
        image = new Image(durable.clone(), generation);
    }

    /// Whether the journal has noted a later generation than that of the image.
    boolean hasOldImage() {
        var device = history.device(this);
        return !isReverted() && image != null && device != null && image.generation < device.getGeneration();
    }

    /// The device has to be closed.
    void restoreImage() {
        history.harmedAtNanos = history.time.nowNanos();
        erased = new TreeSet<>();
        erasedBeforeOpening = opening + 1;
        for (int cell = 0; cell < durable.length; cell++) {
            if (durable[cell] != image.cells[cell]) {
                erased.add(cell);
                durable[cell] = image.cells[cell];
                cached[cell] = image.cells[cell];
            }
        }
        generation = history.omits(Omission.OLD_IMAGE_IS_OUTDATED) ? generation : image.generation;
        image = null;
    }

    void rot(int cell) {
        durable[cell] = history.cells.newDamage();
        cached[cell] = durable[cell];
        history.harmedAtNanos = history.time.nowNanos();
    }

    void failSector(int cell) {
        int first = cell - cell % SECTOR_CELLS;
        history.say(() -> "the sector at cell %d of %s fails".formatted(first, this));
        unreadable.set(first, first + SECTOR_CELLS);
        history.harmedAtNanos = history.time.nowNanos();
    }

    private boolean splitsBadSector(int cell) {
        return cell % SECTOR_CELLS != 0 && unreadable.get(cell);
    }

    /// The image replaces the contents under the running node, whose probe notices that a little later.
    void revert() {
        IntStream.range(0, cached.length).filter(cell -> cached[cell] != image.cells[cell]).forEach(this::rot);
        revertedTo = image.generation;
        revertedOpening = opening + 1;
        image = null;
        node.restartLater();
    }

    boolean isReverted() {
        return revertedOpening != 0 && !destroyed;
    }

    /// When the server has heard of a reverted disk, all damage on it has been met.
    void noteJournal(Oracle oracle) {
        if (isReverted() && (oracle.device(this) == null || oracle.device(this).getOpening() >= revertedOpening)) {
            revertedOpening = 0;
            history.count("disks reverted while running");
            oracle.blocks().forEach(block -> oracle.map.chunkAt(block.space(), block.nr()).copies().stream()
                    .filter(copy -> equals(oracle.disk(copy)) && durable[Oracle.cell(copy, block.nr())] < 0)
                    .forEach(copy -> met.put(Oracle.cell(copy, block.nr()), block)));
        }
    }

    void meet(int cell, Block block, long readInEvent) {
        if (notesDamage && writtenInEvent.getOrDefault(cell, 0L) < readInEvent) {
            met.put(cell, block);
        }
    }

    boolean hasMet(int cell, Block block) {
        return block.equals(met.get(cell));
    }

    DevicesHeard.Device.Builder heard() {
        long now = history.time.nowNanos();
        boolean stalled = !failed && now < retriesUntil && now - retriesSince > 20 * Scheduler.SECOND;
        return DevicesHeard.Device.newBuilder().setDevice(describe()).setGateVersion(confirmedVersion).setStalled(stalled)
                .setFailure(failed ? "a flush has failed" : stalled ? "a read has had no answer" : "");
    }

    void follow(GatesWanted.Gate wanted) {
        generation += wanted.getStoreGeneration() && !isReverted() ? 1 : 0;
        long version = wanted.getVersion();
        if (gate == null || version <= wantedVersion) {
            return;
        }
        boolean isFirst = wantedVersion == 0;
        wantedVersion = version;
        Runnable confirm = () -> {
            confirmedVersion = Math.max(confirmedVersion, version);
            node.reportSoon();
        };
        var device = history.device(this);
        boolean isOut = device == null || device.getOut();
        if (history.omits(Omission.IN_WHEN_NO_CALL_RUNS) && isOut) {
            gate.requireMap(version, () -> {});
            confirm.run();
        } else if (history.omits(Omission.FENCE_AT_THE_GATES) && !isFirst && !isOut) {
            confirm.run();
        } else {
            gate.requireMap(version, confirm);
        }
    }

    /// For a device of the pair. A gate that is down has no call left.
    void fence(long rid, Runnable then) {
        if (gate == null) {
            then.run();
        } else {
            gate.fence(rid, then);
        }
    }

    /// The disk for a program that has it to itself. Calls take no time, and writes are durable at once.
    ///
    /// @param contents [#cached] or [#durable]
    BlockDevice direct(int[] contents) {
        return new DeviceLayer(null) {
            @Override
            public String name() {
                return Disk.this.toString();
            }

            @Override
            public int blockBytes() {
                return Role.DATA.blockBytes();
            }

            @Override
            public long blocks() {
                return contents.length / Block.DATA_CELLS;
            }

            @Override
            public boolean isRemote() {
                return false;
            }

            @Override
            public boolean readWithoutWaiting(long byteOffset, MemorySegment into) {
                return false;
            }

            @Override
            protected void carryOut(DeviceOperation operation) throws DeviceException {
                if (operation instanceof DeviceOperation.Read read) {
                    int first = (int) (read.byteOffset() / CELL_BYTES);
                    if (!unreadable.get(first, first + (int) (read.bytes() / CELL_BYTES)).isEmpty()) {
                        throw new DeviceException("a sector cannot be read");
                    }
                    history.cells.fill(read.into(), contents, first);
                } else if (operation instanceof DeviceOperation.Write write) {
                    int[] stamps = history.cells.stamps(write.from());
                    for (int[] image : List.of(cached, durable)) {
                        System.arraycopy(stamps, 0, image, (int) (write.byteOffset() / CELL_BYTES), stamps.length);
                    }
                }
            }
        };
    }

    // ---- calls

    void arrive(Link.Transfer transfer) {
        boolean passes = history.passesGate(transfer);
        var call = passes ? new DeviceCall(transfer.call.user(), transfer.call.operation(), Duration.ZERO) : transfer.call;
        if (gate == null || !transfer.link.admits(call.session())) {
            answer(transfer, new UnreachableException("the node does not answer", null));
            return;
        }
        inside.add(transfer);
        var at = gate;
        var guarded = new DeviceCall(call.user(), call.operation(), call.mapVersion(), call.session(), call.deadline(), () -> {
            if (doubtsLinks && transfer.link.isRemote() && history.oneIn(call.operation().flushes() ? 3 : 12)) {
                history.say(() -> "%s refuses %x its %s".formatted(this, call.user().rid(), transfer));
                history.count(call.operation().flushes() ? "refused flushes" : "refused transfers");
                throw new UnreachableException("the link is lost, or may be", null);
            }
        });
        Runnable submit = () -> at.submit(guarded, (range, ended) -> start(transfer, at, range, ended), why -> answer(transfer, why));
        if (call.session() == 0) {
            submit.run();
        } else {
            // As the node that serves a device: the calls of a link that has broken end before those of the next one begin.
            at.drain(other -> other.user().equals(call.user()) && other.session() < call.session(), submit);
        }
    }

    private void start(Link.Transfer transfer, SimulatedGate at, Extent flushedRange, Consumer<DeviceException> ended) {
        if (history.hasWriteBacks && flushedRange != null) {
            history.count("range flushes beside a write-back");
        }
        if (errorNanos > 0 && meetsBadSector(transfer) && history.time.nowNanos() > retriesUntil) {
            retriesSince = history.time.nowNanos();
            retriesUntil = retriesSince + errorNanos;
            stallsUntil = Math.max(stallsUntil, retriesUntil);
        }
        long when = Math.max(history.time.nowNanos(), stallsUntil) + history.latency()
                + (transfer.call.operation() instanceof DeviceOperation.Read ? slowReadNanos : 0);
        if (callsToHang > 0 && transfer.call.operation().changes()) {
            callsToHang--;
            when += history.upTo(10 * Scheduler.SECOND);
        }
        history.time.at(when, history.time.always, () -> {
            if (gate == at) {
                var failure = land(transfer, history.isPair() ? null : flushedRange);
                answer(transfer, failure);
                ended.accept(failure);
            }
        });
    }

    private boolean meetsBadSector(Link.Transfer transfer) {
        int bad = unreadable.nextSetBit(transfer.firstCell);
        return transfer.call.operation() instanceof DeviceOperation.Read && bad >= 0 && bad < transfer.firstCell + transfer.stamps.length;
    }

    private void answer(Link.Transfer transfer, DeviceException failure) {
        inside.remove(transfer);
        transfer.answer(failure);
    }

    private DeviceException land(Link.Transfer transfer, Extent flushedRange) {
        var call = transfer.call;
        history.say(() -> "%s: %x under version %d: %s".formatted(this, call.user().rid(), call.mapVersion(), transfer));
        if (call.mapVersion() < confirmedVersion && history.omits(Omission.NONE)) {
            throw new Violation(Violation.Kind.LATE_CALL, "%s has confirmed version %d".formatted(this, confirmedVersion));
        }
        int first = transfer.firstCell;
        int[] stamps = transfer.stamps;
        if (call.operation() instanceof DeviceOperation.Read) {
            System.arraycopy(cached, first, stamps, 0, stamps.length);
            transfer.landedInEvent = history.time.eventCount();
            return meetsBadSector(transfer) ? new DeviceException("a sector cannot be read") : null;
        }
        if (call.operation() instanceof DeviceOperation.Flush) {
            return flush(flushedRange);
        }
        if (call.operation() instanceof DeviceOperation.Write && writesToFail > 0) {
            writesToFail--;
            return new DeviceException("a write has failed");
        }
        if (splitsBadSector(first) || splitsBadSector(first + stamps.length)) {
            history.count("refused partial writes");
            return new DeviceException("the rest of a sector cannot be read");
        }
        if (call.operation() instanceof DeviceOperation.Write && !transfer.ofJob) {
            history.checkPlace(this, call.mapVersion(), first, stamps[0]);
        }
        boolean hitsCommitted = false;
        for (int i = 0; i < stamps.length; i++) {
            if (notesDamage && (stamps[i] != 0 || cached[first + i] != 0 || unreadable.get(first + i))) {
                met.remove(first + i);
                writtenInEvent.put(first + i, history.time.eventCount());
            }
            if (cached[first + i] != stamps[i]) {
                hitsCommitted |= history.wasCommitted(cached[first + i]);
                cached[first + i] = stamps[i];
                dirty.set(first + i);
            }
        }
        unreadable.clear(first, first + stamps.length);
        if (call.operation() instanceof DeviceOperation.Write && writesToLose > 0) {
            lose(first, stamps.length);
        }
        if (hitsCommitted) {
            history.overwritten(first, first + stamps.length);
        }
        return call.operation().flushes() ? flush(flushedRange) : null;
    }

    private void lose(int first, int cells) {
        writesToLose--;
        boolean misdirected = history.random.nextBoolean();
        history.count(misdirected ? "misdirected writes" : "lost writes");
        history.say(() -> this + " loses that write");
        IntStream.range(misdirected ? Math.max(0, first - cells) : first, first + cells).forEach(this::rot);
    }

    /// As a local device: after one flush has failed, all fail until the node starts again.
    private DeviceException flush(Extent range) {
        if (failsFlush && !failed) {
            failsFlush = false;
            failed = true;
            node.restartLater();
        }
        if (failed) {
            return new DeviceException("a flush has failed");
        }
        int first = range == null ? 0 : (int) range.start() * Block.DATA_CELLS;
        int end = range == null ? cached.length : (int) range.end() * Block.DATA_CELLS;
        for (int cell = dirty.nextSetBit(first); cell >= 0 && cell < end; cell = dirty.nextSetBit(cell + 1)) {
            durable[cell] = cached[cell];
        }
        dirty.clear(first, end);
        return null;
    }

    void calm() {
        slowReadNanos = 0;
        writesToFail = 0;
        writesToLose = 0;
        callsToHang = 0;
        callsToHold = 0;
        linksToBreak = 0;
        doubtsLinks = false;
        failsFlush = false;
        unreadable.clear();
    }
}
