package dev.cairn.it.stress;

import static dev.cairn.it.posix.Linux.O_DIRECT;
import static dev.cairn.it.posix.Linux.O_RDONLY;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.it.stress.Run.Target;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.concurrent.CountDownLatch;

/// Takes contents offline. The agent brings them back when any later step needs them.
final class ArchiveSteps {
    /// More than the kernel lets read ahead at once.
    private static final int READERS = 150, READER_STRIDE = 8 * Run.BLOCK;

    private ArchiveSteps() {}

    static void version(Run run) {
        version(run, run.anyFile());
    }

    /// A data_version that has been shown never names other contents.
    static long version(Run run, Target target) {
        long version = version(run, target.node(), target.path());
        int contents = Arrays.hashCode(target.file().bytes);
        assertThat(target.file().versions.computeIfAbsent(version, _ -> contents))
                .as("hash code of the contents of %s at data_version %d", target.path(), version).isEqualTo(contents);
        return version;
    }

    private static long version(Run run, int node, Path path) {
        return Long.parseLong(run.nodes.cairn(node, "stat", "-s", "data_version", path).orFail().out().strip());
    }

    /// Releases a file from some block on, whatever the agent would choose.
    static void release(Run run) throws IOException {
        var target = run.anyFile();
        if (target.file().bytes.length == 0) return;
        release(run, target, run.oneIn(2) ? 0 : run.random.nextInt(target.file().bytes.length) / Run.BLOCK * Run.BLOCK);
    }

    /// @return the data_version of the released contents
    private static long release(Run run, Target target, int offset) throws IOException {
        run.note("from", offset);
        run.agent.copy();
        long version = version(run, target);
        run.nodes.cairn(target.node(), "release", "-V", version, "-o", offset, target.path()).orFail();
        target.file().released = true;
        return version;
    }

    /// The agent releases as much as it can, and tidies its bucket. What snapshots need must stay there.
    static void agentRelease(Run run) throws IOException {
        run.agent.copy();
        run.agent.release();
        run.model.files.values().forEach(file -> file.released = true);
        run.held.forEach(held -> held.file().released = true);
        run.agent.expire();
        run.agent.copy();
        run.agent.findLeftovers();
        run.agent.copy();
    }

    /// Whatever has happened, the bucket has every copy that a file or a snapshot needs.
    static void verifyTier(Run run) throws IOException {
        assertThat(run.agent.verify().getDamagedFiles()).as("files with bad copies").isZero();
    }

    /// The agent leaves a file online when a lasting snapshot has all of its blocks: releasing it would free none. Snapshots that
    /// take turns stop no release.
    static void releaseUnderSnapshot(Run run) throws IOException {
        while (!run.snapshots.isEmpty()) SnapshotSteps.delete(run);
        SpaceSteps.makeRoom(run);
        agentRelease(run);
        var target = onlineFile(run);
        var path = run.side(0).resolve(run.newName());
        Descriptor.create(path, run.anyBytes(Run.BLOCK));
        // So soon after the deletions, a snapshot that is not retained would count as the next one of a script.
        var lasting = SnapshotSteps.create(run, "--until", "2200-01-01");
        agentRelease(run);
        assertThat(run.agent.stat("tree/" + target.name()).getOfflineBlocks()).as("offline blocks").isZero();

        SnapshotSteps.delete(run, lasting);
        SnapshotSteps.delete(run, SnapshotSteps.create(run));
        SnapshotSteps.create(run);
        agentRelease(run);
        assertThat(run.agent.stat(run.nodes.mount(0).relativize(path).toString()).getOfflineBlocks())
                .as("offline blocks beside a script that deletes its snapshot first").isOne();
        Run.unlink(path);
    }

    /// An archive of the user's own stages a file. Contents that contradict the known sum are refused.
    static void stage(Run run) throws IOException, NoSuchAlgorithmException {
        var target = onlineFile(run);
        var bytes = target.file().bytes;
        compareSum(run, target);
        long version = release(run, target, 0);
        var archive = run.nodes.scratch().dir.resolve("archive");
        Files.write(archive, run.anyBytes(bytes.length));
        // A few random bytes can be the right ones.
        if (bytes.length > Long.BYTES) {
            var staged = run.nodes.cairn(target.node(), "stage", "-V", version, archive, target.path());
            assertThat(staged.code()).as("exit code of staging wrong contents").isEqualTo(1);
        }
        run.nodes.cairn(target.node(), "stage", "-V", version, Files.write(archive, bytes), target.path()).orFail();
        ReadSteps.compare(run, target);
    }

    /// A hole in the offline contents of a live file does not reach the snapshot that shares them.
    static void punchOffline(Run run) throws IOException, NoSuchAlgorithmException {
        var target = onlineFile(run);
        var before = target.file().bytes;
        if (before.length < Run.BLOCK) return;
        long version = release(run, target, 0);
        var snapshot = SnapshotSteps.create(run);
        var punched = run.nodes.cairn(target.node(), "punch-offline", "-V", version, "-o", 0, "-l", Run.BLOCK, target.path());
        // The agent may have brought the block back: for the reader of another snapshot, or with the rest of its pack.
        if (punched.code() == 0) target.file().bytes = target.file().with(0, new byte[Run.BLOCK]);
        else assertThat(ScrubSteps.extents(target.path())).as(punched.err()).anyMatch(row -> row.getLogical() == 0 && !row.getOffline());
        ReadSteps.compareContents(run.snapshot(run.anyNode(), snapshot).resolve("tree").resolve(target.name()), before);
        ReadSteps.compare(run, target);
        compareSum(run, target);
    }

    /// After a release, all offline blocks of this file have one version.
    private static Target onlineFile(Run run) {
        SpaceSteps.makeRoom(run);
        var target = run.anyChangeableFile();
        ReadSteps.compare(run, target);
        return target;
    }

    private static void compareSum(Run run, Target target) throws NoSuchAlgorithmException {
        var expected = HexFormat.of().formatHex(MessageDigest.getInstance("SHA-256").digest(target.file().bytes));
        assertThat(run.nodes.cairn(target.node(), "sum", target.path()).orFail().out()).as("cairn sum").startsWith(expected);
    }

    /// Readers that wait for a slow bucket hold up neither the reader of an online file nor the agent.
    static void waitingReaders(Run run) throws IOException, InterruptedException {
        var online = onlineFile(run);
        var path = run.side(online.node()).resolve(run.newName());
        var bytes = run.anyBytes(READERS * READER_STRIDE);
        Descriptor.create(path, bytes);
        run.agent.copy();
        run.nodes.cairn(online.node(), "release", "-V", version(run, online.node(), path), path).orFail();
        CountDownLatch asked = new CountDownLatch(1), answers = new CountDownLatch(1);
        run.bucket.betweenCalls = () -> {
            asked.countDown();
            Run.await("the reader of the online file", () -> answers.getCount() == 0);
        };
        var reading = new CountDownLatch(READERS);
        var readers = Task.start(READERS, reader -> {
            int offset = reader * READER_STRIDE;
            try (var file = Descriptor.open(path, O_RDONLY)) {
                reading.countDown();
                Answers.same("read at " + offset, file.read(offset, Run.BLOCK), Arrays.copyOfRange(bytes, offset, offset + Run.BLOCK));
            }
        });
        reading.await();
        asked.await();
        run.commit();
        Answers.same("the online file", Descriptor.readAll(online.path(), O_DIRECT), online.file().bytes);
        run.bucket.betweenCalls = () -> {};
        answers.countDown();
        readers.forEach(Task::join);
        Run.unlink(path);
    }
}
