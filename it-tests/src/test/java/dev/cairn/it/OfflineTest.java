package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.fuse.admin.AdminIoctl;
import dev.cairn.fuse.admin.StagingFile;
import dev.cairn.fuse.wire.FuseProtocol;
import dev.cairn.linux.Libc;
import dev.cairn.proto.AdminReply;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.BlockRange;
import dev.cairn.proto.ContentsWait;
import dev.cairn.proto.FailWaits;
import dev.cairn.proto.ListWaits;
import dev.cairn.proto.Release;
import dev.cairn.proto.StatMore;
import dev.cairn.proto.StatMoreReply;
import dev.cairn.proto.TakeWaits;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.SplittableRandom;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/// Two machines and an archive: one reads what is offline and waits, the other sees that and brings the contents. Readers are
/// processes of their own, as whoever reads in earnest.
@Timeout(120)
class OfflineTest extends OnTwoMounts {
    private static final int ESTALE = 116, BLOCK = 4096, SIZE = 3 * 1024 * 1024 + 100;

    private final byte[] contents = new byte[SIZE];
    private long ino, version;

    @BeforeEach
    void write() throws Exception {
        new SplittableRandom(1).nextBytes(contents);
        Files.write(a.resolve("file"), contents);
    }

    private static AdminReply ask(Path path, AdminRequest.Builder request) throws IOException {
        var reply = AdminIoctl.call(path, request.build());
        assertThat(reply.getErrno()).as(reply.getWhy()).isZero();
        return reply;
    }

    private StatMoreReply stat() throws IOException {
        return ask(a.resolve("file"), AdminRequest.newBuilder().setStatMore(StatMore.getDefaultInstance())).getStatMore();
    }

    private void release() throws IOException {
        ino = stat().getIno();
        version = stat().getDataVersion();
        ask(a.resolve("file"), AdminRequest.newBuilder().setRelease(Release.newBuilder().setLength(SIZE).setDataVersion(version)));
        assertThat(stat().getOnlineBlocks()).isZero();
    }

    private Process reads(String command) throws IOException {
        return new ProcessBuilder("sh", "-c", command).directory(b.toFile()).redirectOutput(directory.resolve("read").toFile())
                .redirectError(directory.resolve("errors").toFile()).start();
    }

    private List<ContentsWait> queue(boolean follow) throws IOException {
        return ask(a, AdminRequest.newBuilder().setListWaits(ListWaits.newBuilder().setFollow(follow))).getWaitsListed().getWaitsList();
    }

    private static MemorySegment bytes(byte[] from) {
        var segment = Arena.ofAuto().allocate(from.length, BLOCK);
        MemorySegment.copy(from, 0, segment, ValueLayout.JAVA_BYTE, 0, from.length);
        return segment;
    }

    /// What an agent does, as long as somebody waits: it brings what is wanted, and no more.
    private void serve(Process reader) throws Exception {
        try (var staging = StagingFile.in(a)) {
            // Nobody may ever wait again: then following the queue would not end.
            while (!reader.waitFor(1, TimeUnit.MILLISECONDS))
                for (var wait : queue(false)) {
                    int first = (int) wait.getRange().getFirst() * BLOCK;
                    var part = Arrays.copyOfRange(contents, first, (int) Math.min(SIZE, first + wait.getRange().getCount() * BLOCK));
                    assertThat(staging.stage(wait.getRange().getIno(), wait.getDataVersion(), first, bytes(part)).getErrno()).isZero();
                }
        }
    }

    @Test
    void a_hole_in_offline_contents_replaces_the_pages_from_before_the_release() throws Exception {
        try (var file = FileChannel.open(a.resolve("file"))) {
            var block = ByteBuffer.allocate(BLOCK);
            file.read(block, 0);
            release();
            cairn(a, "punch-offline", "-V", Long.toString(version), "-o", "0", "-l", "4K", "file").orFail();
            file.read(block.clear(), 0);
            assertThat(block.array()).containsOnly(0);
        }
    }

    @Test
    void a_reader_waits_is_seen_from_elsewhere_and_goes_on_when_the_contents_come() throws Exception {
        release();
        var before = Files.getLastModifiedTime(a.resolve("file"));
        assertThat(b.resolve("file")).hasSize(SIZE);
        var reader = reads("exec dd if=file bs=64K skip=10 count=3 status=none");
        var wait = queue(true).getFirst();
        // Before Linux 6.6 the reader goes through the page cache, and asks for 512 KiB.
        boolean exact = mounts.b.session.negotiated().has(FuseProtocol.DIRECT_IO_ALLOW_MMAP);
        assertThat(wait.getRange()).isEqualTo(BlockRange.newBuilder().setIno(ino).setFirst(160).setCount(exact ? 16 : 128).build());
        assertThat(List.of(wait.getDataVersion(), (long) wait.getPid(), wait.getProgram(), wait.getWrite())).isEqualTo(List.of(version, reader.pid(), "dd", false));
        var taken = ask(a, AdminRequest.newBuilder().setTakeWaits(TakeWaits.newBuilder().setAgent(5).setMore(3))).getWaitsTaken();
        assertThat(taken.getWaitsList()).extracting(ContentsWait::getNr).containsExactly(wait.getNr());
        assertThat(queue(false).getFirst().getAgent()).isEqualTo(5);
        try (var staging = StagingFile.in(a)) {
            assertThat(staging.stage(ino, version + 1, 160 * BLOCK, bytes(new byte[16 * BLOCK])).getErrno()).as("another version").isEqualTo(ESTALE);
        }
        assertThat(reader.isAlive()).isTrue();
        serve(reader);
        assertThat(Files.readAllBytes(directory.resolve("read"))).isEqualTo(Arrays.copyOfRange(contents, 10 << 16, 13 << 16));
        assertThat(stat().getOnlineBlocks()).as("no more than was read").isEqualTo(exact ? 48 : 128);
        assertThat(Files.getLastModifiedTime(b.resolve("file"))).isEqualTo(before);
        assertThat(stat().getDataVersion()).isEqualTo(version);
    }

    @Test
    void a_page_that_waits_keeps_no_other_page_of_its_file_stale() throws Exception {
        ask(a.resolve("file"), AdminRequest.newBuilder().setRelease(Release.newBuilder().setLength(BLOCK).setDataVersion(stat().getDataVersion())));
        var reader = new ProcessBuilder("python3", "-c", """
                import mmap, os, sys
                view, at = mmap.mmap(os.open(sys.argv[2] + '/file', os.O_RDONLY), 0, prot=mmap.PROT_READ), 3 << 20
                view[at]
                if os.fork() == 0: os._exit(view[0])
                sys.stdin.read()
                writer = os.open(sys.argv[1] + '/file', os.O_WRONLY)
                for word in b'one', b'two':
                    view[at]
                    os.pwrite(writer, word, at)
                    print(view[at:at + 3] == word, flush=True)
                os.wait()
                """, a.toString(), b.toString()).redirectErrorStream(true).start();
        try (var said = reader.inputReader()) {
            queue(true);
            reader.getOutputStream().close();
            assertThat(said.lines().limit(2)).containsExactly("True", "True");
        } finally {
            serve(reader);
        }
    }

    /// Two agents, or an agent that brings ahead what somebody reads at the same moment.
    @Test
    void what_is_brought_in_vain_takes_no_space_for_long() throws Exception {
        release();
        try (var staging = StagingFile.in(a)) {
            staging.stage(ino, version, 0, bytes(contents));
            long before = free();
            for (int i = 0; i < 20; i++) staging.stage(ino, version, 0, bytes(contents));
            // 60 MiB. Freed by a commit, discarded, and counted by the next one; the other mount may have taken a share of 16 MiB meanwhile.
            Awaitility.await().atMost(60, TimeUnit.SECONDS).untilAsserted(() -> assertThat(free()).isGreaterThan(before - (30 << 20)));
        }
    }

    private long free() throws IOException {
        return Files.getFileStore(a).getUsableSpace();
    }

    @Test
    void who_is_killed_or_refused_waits_no_more() throws Exception {
        release();
        var killed = reads("exec cat file");
        queue(true);
        killed.destroy();
        assertThat(killed.waitFor(20, TimeUnit.SECONDS)).isTrue();
        Awaitility.await().until(() -> queue(false).isEmpty());
        var refused = reads("exec cat file");
        queue(true);
        var failed = ask(a, AdminRequest.newBuilder().setFailWaits(FailWaits.newBuilder().setErrno(Libc.EIO)
                .setRange(BlockRange.newBuilder().setIno(ino).setCount(1000)))).getWaitsFailed();
        assertThat(failed.getCount()).isEqualTo(1);
        assertThat(refused.waitFor(20, TimeUnit.SECONDS)).isTrue();
        assertThat(directory.resolve("errors")).content().contains("Input/output error");
    }

    @Test
    void a_tree_is_brought_back_and_what_does_not_come_is_named() throws Exception {
        release();
        Files.createDirectories(a.resolve("tree/below"));
        Files.move(a.resolve("file"), a.resolve("tree/below/file"));
        Files.write(a.resolve("file"), contents);
        long good = ino;
        release();
        long bad = ino;
        Files.move(a.resolve("file"), a.resolve("tree/bad"));
        var staged = CompletableFuture.supplyAsync(() -> cairn(b, "stage", "-r", "tree"));
        Awaitility.await().until(() -> queue(false).size() == 2);
        assertThat(queue(false)).allSatisfy(wait -> assertThat(wait.getNice()).isEqualTo(19));
        ask(a, AdminRequest.newBuilder().setFailWaits(FailWaits.newBuilder().setErrno(Libc.EIO).setRange(BlockRange.newBuilder().setIno(bad).setCount(1000))));
        try (var staging = StagingFile.in(a)) {
            assertThat(staging.stage(good, version, 0, bytes(contents)).getErrno()).isZero();
        }
        var ended = staged.get(20, TimeUnit.SECONDS);
        assertThat(ended.code()).isEqualTo(1);
        assertThat(ended.out()).isEqualTo("1 files, 3.0M\n");
        assertThat(ended.err()).contains("tree/bad: ").doesNotContain("below");
        assertThat(Files.readAllBytes(b.resolve("tree/below/file"))).isEqualTo(contents);
    }

    /// The kernel has pages locked for such a reader, and whoever stages needs the lock under which they are cached.
    @Test
    void a_file_that_was_opened_or_mapped_before_waits_as_well() throws Exception {
        var reader = reads("exec 3<file; echo opened >&2; while [ ! -e go ]; do sleep 0.1; done; exec cat <&3");
        Awaitility.await().until(() -> Files.size(directory.resolve("errors")) > 0);
        release();
        Files.createFile(b.resolve("go"));
        queue(true);
        serve(reader);
        assertThat(Files.readAllBytes(directory.resolve("read"))).isEqualTo(contents);
        release();
        var mapping = new ProcessBuilder(ProcessHandle.current().info().command().orElseThrow(), "-Xmx64m", "-XX:+UseSerialGC", "-cp",
                System.getProperty("java.class.path"), MappedReader.class.getName(), b.resolve("file").toString())
                .redirectErrorStream(true).redirectOutput(directory.resolve("read").toFile()).start();
        queue(true);
        serve(mapping);
        assertThat(directory.resolve("read")).content().isEqualTo(String.valueOf(Arrays.hashCode(contents)));
    }

    /// Another process: a page fault of this one would wait for its own readers.
    static final class MappedReader {
        public static void main(String[] file) throws IOException {
            try (var channel = FileChannel.open(Path.of(file[0]))) {
                var mapped = channel.map(FileChannel.MapMode.READ_ONLY, 0, channel.size());
                var bytes = new byte[mapped.remaining()];
                mapped.get(bytes);
                System.out.print(Arrays.hashCode(bytes));
            }
        }
    }
}
