package dev.cairn.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.allocator.AllocatorCore;
import dev.cairn.allocator.AllocatorEffect;
import dev.cairn.allocator.AllocatorEvent;
import dev.cairn.allocator.HolderId;
import dev.cairn.block.DeviceAccess;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.DeviceUser;
import dev.cairn.block.FencedException;
import dev.cairn.block.ForwardingDevice;
import dev.cairn.block.WritesLostException;
import dev.cairn.block.simulated.SimulatedDevice;
import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Directories;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.SummaryRule;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.names.Orphans;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.filesystem.values.Time;
import dev.cairn.link.Link;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerRequest;
import dev.cairn.quorum.server.decision.Incarnations;
import dev.cairn.replication.io.ChunkIo;
import dev.cairn.replication.io.CopyWorker;
import dev.cairn.replication.io.DeviceDirectory;
import dev.cairn.replication.io.MountChunks;
import dev.cairn.replication.io.Waiting;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.DataPin;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.GroupFilter;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.mount.CommitWriter;
import dev.cairn.transaction.mount.CoordinatorMeters;
import dev.cairn.transaction.mount.Loss;
import dev.cairn.transaction.mount.MergeWorker;
import dev.cairn.transaction.mount.MountCore;
import dev.cairn.transaction.mount.MountEffect;
import dev.cairn.transaction.mount.MountEvent;
import dev.cairn.transaction.mount.MountListener;
import dev.cairn.transaction.mount.MountSettings;
import dev.cairn.transaction.mount.MountStatus;
import dev.cairn.transaction.mount.Operation;
import dev.cairn.transaction.mount.TrackedDevice;
import dev.cairn.transaction.run.BlockCache;
import io.micrometer.core.instrument.Tags;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.LongStream;

/// One machine: a mount with its connections and devices, its [Kernel], and the [Programs] that work there.
final class Machine extends Cluster.Process implements MountListener {
    private static final long MICRO = 1000, MILLI = 1000 * MICRO, SECOND = 1000 * MILLI;
    private static final boolean TRACE = Boolean.getBoolean("cairn.trace");

    final int nr;
    private final Cluster cluster;
    /// Of the running incarnation: when the machine dies, the next one is another process.
    Cluster.Process process;
    long rid;
    private long incarnation, place;
    private long leaseEndNanos;
    private Mount mount;
    private SimpleMeterRegistry meters;
    /// That the last call was part of.
    long transaction;
    private boolean failed;
    /// The rid of the mount whose unflushed writes are gone.
    private long writesLostOf;
    boolean stopping;
    private int connection;
    private boolean connected;
    private long cutUntil, sentUntil, heardUntil;

    private Kernel kernel;
    private Programs programs;
    private int background;

    Machine(Cluster cluster, int nr) {
        this.cluster = cluster;
        this.nr = nr;
    }

    // ---- life

    void start() {
        process = new Cluster.Process();
        rid = (long) (nr + 1) << 32 | ++incarnation;
        failed = false;
        kernel = new Kernel();
        programs = new Programs(this, cluster, kernel);
        background = 0;
        mount();
        take(new MountEvent.Start(0));
        reconnect();
        tick(process);
        cluster.say("machine %d starts as %x".formatted(nr, rid));
        format();
    }

    /// As `RegisteredMount`: programs begin when the root directory is committed.
    private void format() {
        call("format", Operation.Hold.MODIFY, tx -> {
            Namespace.makeRoot(tx, time(), 0, 0);
            tx.answerAfterCommit(tx.seq());
            return "";
        }, _ -> {
            kernel.given(Inode.ROOT_INO, true);
            programs.start();
            for (int owner = 1; cluster.locksFiles && owner <= 2; owner++) {
                background++;
                new Locker(cluster, this, owner, () -> background--).rest();
            }
        }, _ -> cluster.soon(process, SECOND, this::format));
    }

    private void mount() {
        cluster.mounts.put(rid, this);
        var of = process;
        meters = new SimpleMeterRegistry();
        var devices = DeviceDirectory.ofPair(DeviceAccess.direct(new Fenced(cluster.metadata, rid)), DeviceAccess.direct(new Fenced(cluster.data, rid)));
        var chunkIo = new ChunkIo(new MountChunks(), devices, new DeviceUser(rid, 1), () -> true, new NoWaiting());
        var unfenced = DeviceDirectory.ofPair(DeviceAccess.direct(new Fenced(cluster.metadata, 0)), null);
        var reader = new ChunkIo(chunkIo.chunks(), unfenced, new DeviceUser(0, 1), () -> true, new NoWaiting());
        mount = new Mount(new MountSettings(Cluster.FSID, rid, "node" + nr, incarnation(), chunkIo, chunkIo.device(Role.METADATA),
                new TrackedDevice(chunkIo.device(Role.DATA)), until -> leaseEndNanos = until, () -> {},
                new BlockCache(reader.device(Role.METADATA), Cluster.FSID, 1 << 20, new SimpleMeterRegistry(), Tags.empty()), SummaryRule.INSTANCE,
                task -> onIo(of, task), task -> onIo(of, task), 1 << 20, Duration.ofSeconds(5), 3, new CoordinatorMeters(meters), this, _ -> 1));
    }

    void take(MountEvent event) {
        mount.take(event);
    }

    MountStatus status() {
        return mount.core.status(cluster.now);
    }

    void checkShare() {
        mount.checkShare();
    }

    void onIo(Cluster.Process of, Runnable task) {
        cluster.soon(of, 300 * MICRO, () -> {
            if (cluster.devicesStallUntil > cluster.now) cluster.at(cluster.devicesStallUntil + cluster.random.nextLong(MILLI), of, () -> withMap(of, task));
            else withMap(of, task);
        });
    }

    /// A transfer would block until the mount has the map, and this thread has to go on.
    private void withMap(Cluster.Process of, Runnable task) {
        if (lacksMap()) cluster.at(cluster.now + 20 * MILLI, of, () -> withMap(of, task));
        else task.run();
    }

    private boolean lacksMap() {
        var chunks = mount.settings.chunkIo().chunks();
        return cluster.mirrored && chunks.isBehind() && !chunks.hasEnded();
    }

    private final class NoWaiting implements Waiting {
        @Override
        public long nowNanos() {
            return cluster.now;
        }

        @Override
        public void park(long nanos) {
            throw new AssertionError("a transfer of %x waits".formatted(rid));
        }

        @Override
        public void unpark(Thread thread) {}
    }

    private void tick(Cluster.Process of) {
        take(new MountEvent.Tick());
        cluster.at(cluster.now + 250 * MILLI, of, () -> tick(of));
    }

    /// `kill -9`, or the power goes. The server hears it from the machine's kernel, or by the silence.
    void kill() {
        if (process.dead) return;
        cluster.say("machine %d dies".formatted(nr));
        process.dead = true;
        connected = false;
        long gone = incarnation();
        // Its state directory is restored elsewhere.
        if (cluster.random.nextInt(4) == 0) place--;
        if (cluster.random.nextBoolean()) cluster.soon(cluster.server, 100 * MILLI, () -> cluster.server.processEnded("node" + nr, gone));
        cluster.at(cluster.now + cluster.random.nextLong(8 * SECOND), new Cluster.Process(), this::start);
    }

    private long incarnation() {
        return Incarnations.of(place, ((long) nr << 16) | incarnation);
    }

    boolean runs(long asIncarnation) {
        return !process.dead && incarnation() == asIncarnation;
    }

    /// The kernel's cache expires with the lease, also while the node is stopped.
    void pause(long time) {
        process.pausedUntil = Math.max(process.pausedUntil, cluster.now + time);
        cluster.at(leaseEndNanos, this, kernel.attributes::clear);
    }

    /// A firewall resets the machine's connections, and refuses new ones for some time.
    void reset(long time) {
        cluster.say("machine %d is reset".formatted(nr));
        long of = incarnation();
        var server = cluster.server;
        if (Link.End.BROKEN.provesExit()) cluster.soon(server, MILLI, () -> server.processEnded("node" + nr, of));
        cutOff(time);
    }

    /// The machine that serves the devices has lost power.
    void loseWrites() {
        cluster.say("mount %x loses its unflushed writes".formatted(rid));
        writesLostOf = rid;
    }

    void cutOff(long time) {
        cluster.say("machine %d is cut off for %.3f s".formatted(nr, time / 1e9));
        cutUntil = cluster.now + time;
        reconnect();
    }

    /// What is on its way is lost.
    void reconnect() {
        connection++;
        connected = false;
        sentUntil = heardUntil = 0;
        int mine = connection;
        var of = process;
        if (of != null) cluster.at(Math.max(cutUntil, cluster.now) + cluster.random.nextLong(50 * MILLI), of, () -> {
            if (connection != mine) return;
            connected = true;
            take(new MountEvent.Connected());
        });
    }

    void stopWorking() {
        stopping = true;
        cutUntil = 0;
        if (!connected) reconnect();
    }

    boolean isAway() {
        return cutUntil > cluster.now;
    }

    boolean idle() {
        return programs.underWay().isEmpty() && background == 0 && !process.dead && process.pausedUntil <= cluster.now && status().serving();
    }

    String underWay() {
        return "%x: %s, %d in the background%s".formatted(rid, programs.underWay(), background, status().serving() ? "" : ", not serving");
    }

    // ---- what a mount needs

    /// What one mount has begun comes back to it, also when the machine has mounted again meanwhile.
    private final class Mount {
        private final Cluster.Process its = process;
        private final MountSettings settings;
        private final MountCore core;
        private final AllocatorCore allocator = new AllocatorCore();
        private long toAllocatorUntil, fromAllocatorUntil;

        Mount(MountSettings settings) {
            this.settings = settings;
            core = new MountCore(settings, this::later, cluster.now);
        }

        void take(MountEvent event) {
            core.on(event, cluster.now).forEach(this::carryOut);
        }

        private void later(MountEvent event) {
            cluster.soon(its, 20 * MICRO, () -> take(event));
        }

        /// A mailbox keeps the order. Now and then its thread is away for longer than a commit takes.
        private long deliver(long notBefore, Runnable message) {
            long at = Math.max(notBefore, cluster.now + cluster.random.nextLong(cluster.random.nextInt(50) == 0 ? 5 * MILLI : 20 * MICRO));
            cluster.at(at, its, message);
            return at;
        }

        private void toAllocator(AllocatorEvent event) {
            toAllocatorUntil = deliver(toAllocatorUntil, () -> allocator.on(event, cluster.now).forEach(this::fromAllocator));
        }

        private void fromAllocator(AllocatorEffect effect) {
            switch (effect) {
                case AllocatorEffect.ToCoordinator message ->
                        fromAllocatorUntil = deliver(fromAllocatorUntil, () -> take(new MountEvent.FromAllocator(message)));
                case AllocatorEffect.Discard(var blocks) -> onIo(its, () -> toAllocator(new AllocatorEvent.Discarded(blocks)));
                case AllocatorEffect.ForgoDiscard _, AllocatorEffect.DeferDiscards _ -> {}
                case AllocatorEffect.EndDiscards(var then) -> then.run();
            }
        }

        /// With nothing under way, the mount has exactly the blocks that the server has journalled as its share.
        void checkShare() {
            var pools = cluster.server.state.pools();
            var holder = HolderId.mount(settings.rid());
            assertThat(new AllocatorEvent.Level(gauge("metadata"), gauge("data"))).as("the share of %x", settings.rid())
                    .isEqualTo(new AllocatorEvent.Level(pools.metadataShare(holder).blocks(), pools.dataShare(holder).blocks()));
        }

        private long gauge(String kind) {
            return (long) meters.get("cairn.share.blocks").tag("kind", kind).gauge().value();
        }

        private void carryOut(MountEffect effect) {
            switch (effect) {
                case MountEffect.Send(var request) -> send(request);
                case MountEffect.After(var time, var then) -> cluster.at(cluster.now + time.toNanos(), its, () -> take(then));
                case MountEffect.Load(var needs, var then) -> settings.cache().load(needs, settings.io(), result -> later(then.apply(result)));
                case MountEffect.WriteCommit commit -> CommitWriter.start(settings, commit, this::later);
                case MountEffect.Copy(var job, long term) ->
                        onIo(its, () -> later(new MountEvent.CopyEnded(CopyWorker.run(settings.chunkIo(), job, term))));
                case MountEffect.Settle(var then) -> CommitWriter.settle(settings, () -> later(then));
                case MountEffect.Merge(var job) -> MergeWorker.start(settings, job, this::later);
                case MountEffect.ToAllocator(var event) -> toAllocator(event);
                case MountEffect.MountAgain(var operations, var leaseLeft) -> {
                    cluster.say("mount %x was given up".formatted(rid));
                    cluster.fenced.add(rid);
                    rid += 1 << 16;
                    mount();
                    var next = mount;
                    operations.forEach(next::take);
                    cluster.at(cluster.now + leaseLeft.toNanos(), its, () -> next.take(new MountEvent.Start(settings.rid())));
                }
            }
        }
    }

    private void send(ServerRequest request) {
        if (!connected) return;
        if (TRACE) cluster.say("%x > %s".formatted(rid, com.google.protobuf.TextFormat.printer().emittingSingleLine(true).printToString(request)));
        int over = connection;
        var to = cluster.server;
        // A connection keeps the order.
        sentUntil = Math.max(sentUntil, cluster.now + cluster.random.nextLong(200 * MICRO));
        cluster.at(sentUntil, to, () -> {
            if (connection == over) to.heard(request);
        });
    }

    void fromServer(Server from, ServerMessage message) {
        if (!connected || message.getRid() != rid) return;
        if (TRACE) cluster.say("%x < %s".formatted(rid, com.google.protobuf.TextFormat.printer().emittingSingleLine(true).printToString(message)));
        int over = connection;
        heardUntil = Math.max(heardUntil, cluster.now + cluster.random.nextLong(200 * MICRO));
        cluster.at(heardUntil, process, () -> {
            if (connection == over) take(new MountEvent.Heard(
                    cluster.omission == Omission.LOST_NUMBERS_ARE_SKIPPED ? message.toBuilder().clearLossSeq().build() : message));
        });
    }

    /// A device that refuses the mount once it has been given up.
    private final class Fenced extends ForwardingDevice {
        private final long of;

        Fenced(SimulatedDevice device, long of) {
            super(device);
            this.of = of;
        }

        private void admit() throws DeviceException {
            if (cluster.fenced.contains(of)) throw new FencedException("mount %x is fenced".formatted(of));
        }

        @Override
        public void flush() throws DeviceException {
            admit();
            if (of == writesLostOf && !cluster.calm) throw new WritesLostException("the node that serves the device has restarted");
            super.flush();
        }

        @Override
        public void read(long byteOffset, MemorySegment into) throws DeviceException {
            admit();
            super.read(byteOffset, into);
        }

        @Override
        public boolean readWithoutWaiting(long byteOffset, MemorySegment into) {
            return false;
        }

        @Override
        public void write(long byteOffset, MemorySegment from) throws DeviceException {
            admit();
            if (cluster.mirrored && !cluster.calm && byteOffset < blocks() / 2 * blockBytes() && cluster.random.nextInt(5) == 0)
                throw new DeviceException("a write to the first copy fails");
            super.write(byteOffset, from);
        }
    }

    // ---- what a mount tells

    @Override
    public void registered() {}

    @Override
    public void failed(String why) {
        // No device fails here, so a mount survives whatever happens to its flushes.
        if (why.contains("invariant") || why.contains("flush")) throw new AssertionError(why);
        cluster.say("mount %x: %s".formatted(rid, why));
        failed = true;
        // As an operator would: mount again.
        if (!process.dead) kill();
    }

    @Override
    public void revoked(long first, long last, boolean keepsReading, Runnable then) {
        // `Coherence` tells the kernel only about what has been noted by now.
        var noted = Set.copyOf(kernel.attributes.keySet());
        if (!keepsReading) cluster.at(cluster.now, process, () -> {
            for (long ino : kernel.attributes.keySet())
                if (ino >= first && ino <= last && !noted.contains(ino)) throw new AssertionError("inode %d is cached after its revoke".formatted(ino));
        });
        cluster.soon(process, 100 * MICRO, () -> {
            if (!keepsReading) kernel.attributes.keySet().removeIf(ino -> ino >= first && ino <= last);
            var before = keepsReading ? new HashMap<Long, Object>() : new HashMap<>(kernel.pagesLocked);
            before.keySet().removeIf(ino -> ino < first || ino > last);
            pagesDropped(before, then);
        });
    }

    // The kernel waits for who has a page locked.
    private void pagesDropped(Map<Long, Object> before, Runnable then) {
        if (before.entrySet().stream().noneMatch(page -> kernel.pagesLocked.get(page.getKey()) == page.getValue())) then.run();
        else cluster.soon(process, 100 * MICRO, () -> pagesDropped(before, then));
    }

    @Override
    public void lost(Loss loss) {
        kernel.unprotected.addAll(kernel.all());
        kernel.attributes.clear();
    }

    @Override
    public void writeBackMappings(Runnable then) {
        cluster.snapshots.mountWritesBack(this);
        // A page that waits for an archive keeps the kernel from ever finishing.
        if (cluster.calm || cluster.random.nextInt(200) > 0) cluster.soon(process, 50 * MILLI, then);
    }

    @Override
    public void leaseOver() {
        kernel.attributes.clear();
    }

    @Override
    public long[] inUse(long[] inos) {
        var used = Arrays.stream(inos).filter(kernel::knows).toArray();
        for (long ino : used) kernel.unlinked.add(ino);
        return used;
    }

    @Override
    public void findUsedGroups(Consumer<GroupFilter> then) {
        var groups = new GroupFilter();
        kernel.all().forEach(groups::addInode);
        then.accept(groups);
    }

    @Override
    public boolean mayUseRootFiles() {
        return LongStream.range(Inode.ROOT_INO + 1, Tx.GROUP_INODES).anyMatch(kernel::knows);
    }

    @Override
    public void reapOrphans() {
        reapFrom(0);
    }

    // ---- files without a name

    private void reapFrom(long after) {
        background++;
        var found = new long[1];
        call("next orphan", Operation.Hold.READ, tx -> {
            found[0] = Orphans.next(tx, after);
            return "";
        }, _ -> {
            background--;
            if (found[0] == 0) return;
            if (kernel.knows(found[0])) kernel.unlinked.add(found[0]);
            else reap(found[0]);
            reapFrom(found[0]);
        }, _ -> background--);
    }

    void forget(long ino) {
        if (kernel.forget(ino)) reap(ino);
    }

    void lostLastName(long ino) {
        if (kernel.knows(ino)) kernel.unlinked.add(ino);
        else reap(ino);
    }

    private void reap(long ino) {
        background++;
        take(new MountEvent.FindUsers(new long[] {ino}, used -> {
            if (used.length == 0 && !failed) delete(ino, 0);
            else background--;
        }));
    }

    private void delete(long ino, long from) {
        var next = new long[1];
        call("delete " + ino, Operation.Hold.MODIFY, tx -> {
            next[0] = Orphans.deleteStep(tx, ino, from);
            return "";
        }, _ -> {
            if (next[0] == Outcome.STEPS_DONE) background--;
            else delete(ino, next[0]);
        }, _ -> background--);
    }

    // ---- calls

    Time time() {
        return new Time(cluster.now / SECOND, (int) (cluster.now % SECOND));
    }

    /// @param done   told on the mount's thread at the instant at which the call has taken effect
    /// @param failed the call had no effect
    void call(String name, Operation.Hold hold, Function<Tx, String> body, Consumer<String> done, Consumer<Errno> failed) {
        call(name, hold, null, body, done, failed);
    }

    void call(String name, Operation.Hold hold, DataPin pin, Function<Tx, String> body, Consumer<String> done, Consumer<Errno> failed) {
        take(new Operation() {
            private String answer;
            private long seq;

            @Override
            public String name() {
                return name;
            }

            @Override
            public Hold hold() {
                return hold;
            }

            @Override
            public DataPin pin() {
                return pin;
            }

            @Override
            public boolean locksPages() {
                return name.startsWith("plan a ");
            }

            @Override
            public void run(Tx tx) {
                answer = body.apply(tx);
                seq = tx.seq();
            }

            @Override
            public void done() {
                transaction = seq;
                done.accept(answer);
            }

            @Override
            public void failed(Errno errno) {
                failed.accept(errno);
            }
        });
    }

    @FunctionalInterface
    interface Look {
        void at(CommittedItems items, long horizon);
    }

    /// What is committed.
    ///
    /// @param all that has been done until now, on all machines
    void look(boolean all, Look then) {
        var seen = new CommittedItems[1];
        var horizon = new long[1];
        cluster.soon(process, MILLI, () -> call("look", Operation.Hold.READ, tx -> {
            horizon[0] = all ? tx.horizon() : 0;
            seen[0] = tx.committed();
            return "";
        }, _ -> {
            try {
                if (!lacksMap()) then.at(seen[0], horizon[0]);
            } catch (CommittedItems.Unreadable e) {
                cluster.say("the look is made another time: " + e.getMessage());
            }
        }, _ -> {}));
    }

    /// The whole tree as this machine sees it, in a few calls.
    void tree(Consumer<TreeMap<String, String>> then) {
        var tree = new TreeMap<String, String>();
        call("tree", Operation.Hold.READ, tx -> {
            tree.clear();
            walk(tx, "", Inode.ROOT_INO, tree);
            return "";
        }, _ -> then.accept(tree), errno -> {
            throw new AssertionError("%x cannot list the tree: %s".formatted(rid, errno));
        });
    }

    static void walk(ReadTx tx, String path, long ino, TreeMap<String, String> tree) {
        var inode = Attributes.get(tx, ino);
        if (!inode.isDirectory()) {
            tree.put(path + "/", "file of %d blocks".formatted(inode.size / Sizes.BLOCK_BYTES));
            return;
        }
        tree.put(path + "/", "directory");
        var names = new TreeMap<String, Long>();
        Directories.readdir(tx, ino, 2, false, 1000, (child, _, _, name, _) -> {
            names.put(new String(name), child);
            return true;
        });
        names.forEach((name, child) -> walk(tx, path + "/" + name, child, tree));
    }
}
