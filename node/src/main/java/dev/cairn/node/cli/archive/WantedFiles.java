package dev.cairn.node.cli.archive;

import com.google.protobuf.ByteString;
import dev.cairn.linux.FileNames;
import dev.cairn.linux.Libc;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.Progress;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.proto.AdminReply;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.BringContents;
import dev.cairn.proto.Find;
import dev.cairn.proto.FindReply;
import dev.cairn.proto.FindTest;
import dev.cairn.proto.StatMore;
import dev.cairn.text.Bytes;
import dev.cairn.text.Reason;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.stage.BulkThaw;
import dev.cairn.transaction.Errno;
import dev.cairn.util.Threads;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;

/// Files whose contents are to come back from the archive: many calls wait for them at once, in the order of the files, and whatever agent there
/// is brings them.
final class WantedFiles {
    /// An agent that sees so many can put together what lies together.
    private static final int AT_ONCE = 64;
    private static final Duration STALLED_AFTER = Duration.ofSeconds(10);
    private static final int NICE_LOWEST = 19;
    private static final FindTest OFFLINE = FindTest.newBuilder().setAll(FindTest.Tests.newBuilder()
            .addTests(FindTest.newBuilder().setTypes("f")).addTests(FindTest.newBuilder().setOffline(true))).build();

    /// @param start a file or directory that it is, or is below
    private record Wanted(Path start, FindReply.Row row) {}

    /// Goes from file to file, since there may be more of them than fit into memory. For several threads.
    private final class Walk {
        private final ArrayDeque<Path> starts;
        private final ArrayDeque<Wanted> found = new ArrayDeque<>();
        private Find.Builder question;

        Walk(List<Path> starts) {
            this.starts = new ArrayDeque<>(starts);
        }

        /// Null at the end.
        synchronized Wanted next() {
            while (found.isEmpty() && !starts.isEmpty()) {
                var start = starts.getFirst();
                if (question == null) question = Find.newBuilder().setTest(OFFLINE);
                var reply = ask(start);
                reply.getRowsList().forEach(row -> found.add(new Wanted(start, row)));
                question.clearPlace().addAllPlace(reply.getPlaceList());
                if (question.getPlaceCount() > 0) continue;
                question = null;
                starts.removeFirst();
            }
            return found.poll();
        }

        private FindReply ask(Path start) {
            try {
                return command.ask(start, request -> request.setFind(question)).getFind();
            } catch (CommandFailure e) {
                // One thread says so, and all end.
                starts.clear();
                throw e;
            }
        }
    }

    private final VolumeCommand command;
    private final List<Path> starts;
    private final Walk files;
    /// At the beginning.
    private long count, bytes;
    private final AtomicInteger came = new AtomicInteger(), failed = new AtomicInteger();
    private final AtomicLong bytesCame = new AtomicLong();
    private final Set<Wanted> onTheirWay = ConcurrentHashMap.newKeySet();

    /// @param starts files, and directories with all that is below them
    WantedFiles(VolumeCommand command, List<Path> starts) {
        this.command = command;
        this.starts = starts;
        files = new Walk(starts);
        var all = new Walk(starts);
        for (Wanted file; (file = all.next()) != null; count++) bytes += file.row.getSize();
    }

    /// @return whether all of them are here
    boolean bring(Progress progress) {
        long began = System.nanoTime();
        // They end with the process, whatever they wait for.
        var threads = IntStream.range(0, (int) Math.min(AT_ONCE, count)).mapToObj(n -> Threads.start("stage-" + n, this::bringSome)).toList();
        if (count > AT_ONCE) Threads.start("stage-thaw", this::thawWhenStalled);
        progress.follow(() -> {
            long here = bytesCame.get() + onTheirWay.stream().mapToLong(this::here).sum();
            return "%d of %d files, %s of %s, %s/s".formatted(came.get(), count, Bytes.human(here), Bytes.human(bytes),
                    Bytes.human((long) (here * 1e9 / Math.max(1, System.nanoTime() - began))));
        }, () -> threads.stream().noneMatch(Thread::isAlive));
        command.environment().out().println("%d files, %s".formatted(came.get(), Bytes.human(bytesCame.get())));
        return failed.get() == 0;
    }

    /// Agents see only the files that are waited for, and each waiting call takes memory in the node. Without this, every 64 files of a
    /// cold storage class would take hours.
    private void thawWhenStalled() {
        try {
            for (int before = -1, now; (now = came.get() + failed.get()) != before; before = now) Thread.sleep(STALLED_AFTER);
            if (onTheirWay.isEmpty()) return;
            long thawing;
            try (var thaws = new BulkThaw()) {
                var all = new Walk(starts);
                for (Wanted file; (file = all.next()) != null; ) {
                    var look = StatMore.newBuilder().setNotes(ByteString.copyFromUtf8(TierCopy.attribute("")));
                    thaws.request(file.start, ask(file, AdminRequest.newBuilder().setStatMore(look)).getStatMore());
                }
                thawing = thaws.finish();
            }
            if (thawing > 0) command.environment().err().println("cairn stage: " + thawing + " objects are thawing, which takes hours");
        } catch (IOException | CommandFailure e) {
            command.environment().err().println("cairn stage: files in a cold class thaw only " + AT_ONCE + " at a time, because " + e.getMessage());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private void bringSome() {
        Libc.setNice(NICE_LOWEST);
        try {
            for (Wanted file; (file = files.next()) != null; ) {
                onTheirWay.add(file);
                var why = bring(file);
                onTheirWay.remove(file);
                if (why == null) {
                    came.incrementAndGet();
                    bytesCame.addAndGet(file.row.getSize());
                } else {
                    failed(file.start.resolve(FileNames.path(file.row.getPath().toByteArray())).normalize() + ": " + why);
                }
            }
        } catch (CommandFailure e) {
            failed(e.getMessage());
        }
    }

    private void failed(String what) {
        failed.incrementAndGet();
        command.environment().err().println(what);
    }

    /// @return why it does not come; null: it is here, or has been deleted meanwhile
    private String bring(Wanted file) {
        try {
            int errno = ask(file, AdminRequest.newBuilder().setBringContents(BringContents.newBuilder().setLength(file.row.getSize()))).getErrno();
            return errno == 0 || errno == Errno.ESTALE.number() ? null : "its contents could not be recalled: " + Libc.reason(errno);
        } catch (IOException e) {
            return Reason.of(e);
        }
    }

    /// How much of it is here already.
    private long here(Wanted file) {
        try {
            return Math.max(0, file.row.getSize() - ask(file, AdminRequest.newBuilder().setStatMore(StatMore.getDefaultInstance())).getStatMore().getOfflineBlocks() * VolumeCommand.BLOCK);
        } catch (IOException e) {
            return 0;
        }
    }

    private AdminReply ask(Wanted file, AdminRequest.Builder request) throws IOException {
        return command.environment().volume().call(file.start, request.setIno(file.row.getIno()).build());
    }
}
