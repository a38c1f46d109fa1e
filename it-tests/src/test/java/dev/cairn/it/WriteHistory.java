package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.filesystem.Extents;
import dev.cairn.filesystem.Mapping;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.fuse.admin.AdminIoctl;
import dev.cairn.fuse.admin.Pages;
import dev.cairn.it.stress.RandomWrites;
import dev.cairn.maintenance.compaction.SimulatedCompactor;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.MapExtents;
import dev.cairn.tier.SteppedAgent;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.TreeSet;

/// One history of [RandomWrites] and of the commands that move a file's blocks. Between its steps come the [ChangeFollowers].
final class WriteHistory implements AutoCloseable {
    static final List<String> NAMES = List.of("a", "b", "c");
    private static final int STEPS = 150;
    private static final int BLOCK = Sizes.BLOCK_BYTES;
    /// One item of checksums ends here.
    private static final int GROUP_BYTES = 512 << 10;

    /// The kinds of steps that had an effect. The volume may refuse some.
    final Set<String> done = new TreeSet<>();
    private final List<String> log = new ArrayList<>();
    private final int seed;
    private final SplittableRandom random;
    private final TwoSites sites;
    private final Path plain;
    private final SteppedAgent agent;
    private final RandomWrites writes;
    private final ChangeFollowers followers;

    WriteHistory(Path dir, int seed, Omission omission) throws Exception {
        this.seed = seed;
        random = new SplittableRandom(seed);
        sites = new TwoSites(dir);
        sites.grantNoSnapshotLeases();
        plain = Files.createDirectory(dir.resolve("plain"));
        sites.served = Files.createDirectory(sites.source.resolve("files"));
        for (var name : NAMES) {
            Files.createFile(plain.resolve(name));
            Files.createFile(sites.served.resolve(name));
        }
        agent = new SteppedAgent(dir.resolve("source-too"), "cold", new MemoryBucket()).keepHistory().serveReaders();
        writes = new RandomWrites(random, plain, 0, GROUP_BYTES);
        followers = new ChangeFollowers(sites, agent, plain, omission);
    }

    void play() {
        try {
            for (int i = 0; i < STEPS; i++) {
                step();
            }
            begin("pull");
            followers.pull();
            begin("read");
            for (var name : NAMES) {
                followers.read(name);
            }
        } catch (AssertionError | IOException | RuntimeException e) {
            log.forEach(System.out::println);
            throw new AssertionError("seed %d, step %d (%s): %s".formatted(seed, log.size(), log.getLast(), e.getMessage()), e);
        }
    }

    private void step() throws IOException {
        int index = random.nextInt(NAMES.size());
        var name = NAMES.get(index);
        var other = NAMES.get((index + 1) % NAMES.size());
        // The number of draws may depend on the volume only in a step's own generator, or a seed would not repeat its calls.
        var own = random.split();
        switch (random.nextInt(60)) {
            case 0, 1, 2, 3, 4, 5 -> follow("pull", followers::pull);
            case 6 -> follow("tier copy", followers::copyToTier);
            case 7 -> follow("restore point", followers::makePoint);
            case 8 -> follow("snapshot", followers::makeSnapshot);
            case 9, 10 -> follow("diff", followers::diff);
            case 11 -> follow("restore", () -> followers.restore(own.nextBoolean() ? NAMES : List.of(name)));
            case 12 -> follow("sum", () -> followers.sum(name));
            case 13, 14 -> follow("changes", followers::listChanges);
            case 15 -> follow("read", () -> followers.read(name));
            case 16, 17 -> moveBlocks(other, name);
            case 18, 19 -> release(name, own);
            case 20, 21 -> compact(name, own);
            default -> {
                var call = writes.next(name, other);
                log.add(call.toString());
                done.add(call.getClass().getSimpleName());
                writes.make(call, own.nextInt(8) == 0 ? sites.dir.resolve("source-too/files") : sites.served);
                followers.noteCall(name);
            }
        }
    }

    private interface Follower {
        void run() throws IOException;
    }

    private void begin(String step) {
        log.add(step);
        done.add(step);
    }

    private void follow(String step, Follower follower) throws IOException {
        begin(step);
        follower.run();
    }

    /// Blocks can move only to a hole, so the target gets one first. The command has further conditions, and a refusal changes nothing.
    private void moveBlocks(String from, String to) throws IOException {
        int fromOffset = Math.min(writes.offset(from), writes.size(from)) / BLOCK * BLOCK;
        int toOffset = writes.offset(to) / BLOCK * BLOCK;
        int wholeBytes = Math.ceilDiv(writes.length(from, fromOffset), BLOCK) * BLOCK;
        int length = Math.min(wholeBytes, writes.size(from) - fromOffset);
        if (length == 0) {
            return;
        }
        log.add("move-blocks %s %d -> %s %d, %d bytes".formatted(from, fromOffset, to, toOffset, length));
        writes.make(RandomWrites.punch(to, toOffset, wholeBytes), sites.served);
        List.of(from, to).forEach(followers::noteCall);
        var moved = sites.cairn("move-blocks", "-f", fromOffset, "-t", toOffset, "-l", length, sites.served.resolve(from),
                sites.served.resolve(to));
        if (moved.code() != 0) {
            assertThat(moved.err()).containsAnyOf("not possible", "offline", "whole blocks");
            return;
        }
        done.add("move-blocks");
        overwritePlain(to, toOffset, Arrays.copyOfRange(Files.readAllBytes(plain.resolve(from)), fromOffset, fromOffset + length));
        overwritePlain(from, fromOffset, new byte[length]);
    }

    private void overwritePlain(String name, long offset, byte[] bytes) throws IOException {
        try (var file = new RandomAccessFile(plain.resolve(name).toFile(), "rw")) {
            file.seek(offset);
            file.write(bytes);
        }
    }

    /// Releases the file or its rest, and sometimes turns the first offline block into a hole.
    private void release(String name, SplittableRandom own) throws IOException {
        int size = writes.size(name);
        int offset = own.nextBoolean() ? 0 : Math.min(writes.offset(name), size) / BLOCK * BLOCK;
        boolean punches = own.nextInt(3) == 0 && offset + BLOCK <= size;
        if (offset == size) {
            return;
        }
        log.add("release %s from %d%s".formatted(name, offset, punches ? ", and punch-offline" : ""));
        agent.copy();
        var file = sites.served.resolve(name);
        sites.cairn("release", "-V", agent.stat("files/" + name).getDataVersion(), "-o", offset, "-l", size - offset, file).orFail();
        done.add("release");
        var offline = extents(file).stream().filter(extent -> extent.offline() && (extent.first() + 1) * BLOCK <= size).findFirst();
        if (punches && offline.isPresent()) {
            long block = offline.get().first();
            var punched = sites.cairn("punch-offline", "-V", offline.get().place(), "-o", block * BLOCK, "-l", BLOCK, file);
            if (punched.code() == 0) {
                done.add("punch-offline");
                overwritePlain(name, block * BLOCK, new byte[BLOCK]);
                followers.noteCall(name);
            } else {
                // The agent may have read ahead.
                assertThat(extents(file)).as(punched.err()).noneMatch(extent -> extent.offline() && extent.first() == block);
            }
        }
    }

    private void compact(String name, SplittableRandom own) throws IOException {
        log.add("compact " + name);
        var file = sites.served.resolve(name);
        var before = extents(file);
        SimulatedCompactor.move(sites.sourceClient(), agent.stat("files/" + name).getIno(),
                before.stream().filter(extent -> extent.mapped() && own.nextBoolean()).toList());
        if (!extents(file).equals(before)) {
            done.add("compact");
        }
    }

    static List<Mapping> extents(Path file) throws IOException {
        var extents = new ArrayList<Mapping>();
        for (var request = AdminRequest.newBuilder().setMapExtents(MapExtents.getDefaultInstance()).build(); request != null; ) {
            var page = AdminIoctl.call(file, request);
            assertThat(page.getErrno()).as(page.getWhy()).isZero();
            for (var row : page.getMapExtents().getRowsList()) {
                extents.add(row.getOffline() ? Mapping.offline(row.getLogical(), row.getCount(), row.getDataVersion())
                        : new Mapping(row.getLogical(), row.getCount(), row.getPhysical(), row.getUnwritten() ? Extents.UNWRITTEN : 0));
            }
            request = Pages.next(request, page);
        }
        return extents;
    }

    @Override
    public void close() throws IOException {
        sites.close();
        agent.close();
    }
}
