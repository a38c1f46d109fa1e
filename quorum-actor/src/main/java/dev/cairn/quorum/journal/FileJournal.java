package dev.cairn.quorum.journal;

import dev.cairn.block.QuorumSlot;
import dev.cairn.proto.JournalEntry;
import dev.cairn.proto.JournalImage;
import dev.cairn.proto.JournalReply;
import dev.cairn.proto.JournalSaveSnapshot;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The journal of the only slot: an image ([SnapshotFile]) and a log of the entries since ([FileLog]), both named by the same
/// number. An entry is fsynced by the thread that brings it. A snapshot of the server begins the next image and log, so both
/// stay as small as the server's snapshots keep them:
///
///     log.8 made --> snapshot.0_8 written under another name, renamed --> log.7 and snapshot.0_7 deleted
///
/// The image decides: a log with a greater number was made for an image that never came.
///
/// From format 4 on the server of the only slot writes to the metadata device instead, and this journal lives in memory.
///
/// When an entry cannot be written it is refused with the reason, and the next one is tried again: a disk that has room
/// again, or works again, needs nobody's help. The fate of the refused entry is open until the next one has taken its place.
final class FileJournal extends Journal {
    private static final Logger LOG = LoggerFactory.getLogger(FileJournal.class);
    private static final Pattern LOG_NAME = Pattern.compile("log\\.(\\d{1,18})");
    private static final JournalEntry CLOSED = JournalEntry.newBuilder().build();

    private final Path directory;
    private final SlowFlushes flushes = new SlowFlushes();
    private final QuorumSlot slot;
    private volatile JournalState state = new JournalState();
    private volatile String trouble;
    /// Null in memory.
    private FileLog log;
    private long number;
    private boolean closed;

    private FileJournal(Path directory, Settings settings) {
        super(settings.slots());
        this.directory = directory;
        this.slot = settings.slot();
    }

    static FileJournal begin(Settings settings) {
        var top = settings.directory();
        var journal = new FileJournal(directory(top), settings);
        try {
            if (!RaftFiles.directories(top).isEmpty() || Files.exists(leaving(top))) throw new JournalException(("the journal in %s "
                    + "belongs to a volume with several quorum slots, and this start knows of one. Start it with all of them").formatted(top));
            FileTree.create(journal.directory);
            journal.recover();
            return journal;
        } catch (IOException e) {
            journal.close();
            throw new JournalException("the journal in %s cannot be opened: %s. Free space or repair the disk"
                    .formatted(top, e.getMessage()), e);
        }
    }

    /// See [Journal#openWithoutFiles].
    static FileJournal inMemory(Settings settings) {
        return new FileJournal(directory(settings.directory()), settings);
    }

    private static Path directory(Path top) {
        return top.resolve("file");
    }

    /// Such files found a new group at the next start, so they count beside those of an earlier group.
    static boolean isIn(Path top) {
        return Files.isDirectory(directory(top));
    }

    /// Where the files go when the volume gets more slots.
    private static Path leaving(Path top) {
        return top.resolve("file-carried-over");
    }

    private void recover() throws IOException {
        var image = latest(directory);
        if (image == null) {
            begin(state, 1);
            return;
        }
        state.replaceBy(image.read());
        number = image.index();
        log = FileLog.open(log(directory, number), replay(state));
        deleteOthers();
    }

    private static Consumer<JournalEntry> replay(JournalState state) {
        return entry -> {
            if (!entry.equals(CLOSED)) state.apply(entry);
        };
    }

    /// Null when there is no journal yet.
    private static SnapshotFile latest(Path directory) throws IOException {
        var images = SnapshotFile.list(directory);
        long image = images.isEmpty() ? 0 : images.getLast().index();
        for (long log : logs(directory)) {
            if (log <= image) continue;
            FileLog.read(log(directory, log), _ -> {
                throw new JournalException("journal log %s has entries, but the image before them is missing. %s"
                        .formatted(log(directory, log), JournalException.ADVICE));
            });
        }
        return images.isEmpty() ? null : images.getLast();
    }

    private static List<Long> logs(Path directory) throws IOException {
        return FileTree.names(directory, LOG_NAME).stream().map(name -> Long.parseLong(name.group(1))).toList();
    }

    private static Path log(Path directory, long number) {
        return directory.resolve("log." + number);
    }

    // Only when both files are there is anything said to be in them.
    private void begin(JournalState with, long next) throws IOException {
        FileLog begun = null;
        try {
            begun = FileLog.create(log(directory, next));
            SnapshotFile.write(directory, 0, next, with.image());
        } catch (IOException e) {
            if (begun != null) begun.close();
            deleteOthers();
            throw e;
        }
        if (log != null) log.close();
        log = begun;
        number = next;
        state = with;
        deleteOthers();
    }

    // Images first: one without its log would be damage.
    private void deleteOthers() throws IOException {
        for (var image : SnapshotFile.list(directory)) if (image.index() != number) Files.deleteIfExists(image.path());
        for (long other : logs(directory)) if (other != number) Files.deleteIfExists(log(directory, other));
    }

    /// Replaces the files, which no process uses, with a journal that holds `state`.
    static void replace(Path top, JournalState state) throws IOException {
        var directory = directory(top);
        FileTree.delete(directory);
        Files.createDirectory(directory);
        FileLog.create(log(directory, 1)).close();
        SnapshotFile.write(directory, 0, 1, state.image());
        FileTree.sync(top);
    }

    /// As [#replace], also after a carry-over that was interrupted. The former files stay until the new ones are whole.
    static void found(Path top, JournalState state) throws IOException {
        var fresh = top.resolve("founding");
        FileTree.create(fresh);
        replace(fresh, state);
        FileTree.delete(directory(top));
        Files.move(directory(fresh), directory(top), StandardCopyOption.ATOMIC_MOVE);
        FileTree.sync(top);
        FileTree.delete(leaving(top));
        FileTree.delete(fresh);
    }

    /// What the files hold; nothing is written.
    static JournalState read(Path top) throws IOException {
        var directory = Files.exists(leaving(top)) ? leaving(top) : directory(top);
        var state = new JournalState();
        var image = latest(directory);
        if (image == null) return state;
        state.replaceBy(image.read());
        FileLog.read(log(directory, image.index()), replay(state));
        return state;
    }

    /// The volume has several slots from now on. What is in the way of a start as the only slot stands before anything else
    /// happens, so there is never a second history; the files stay until the group has them.
    ///
    /// @return what the group has to begin with; empty when this slot has no such journal
    static Optional<JournalImage> leave(Path top) throws IOException {
        if (Files.isDirectory(directory(top))) {
            Files.move(directory(top), leaving(top), StandardCopyOption.ATOMIC_MOVE);
            FileTree.sync(top);
        }
        return Files.isDirectory(leaving(top)) ? Optional.of(read(top).image()) : Optional.empty();
    }

    /// The group has everything.
    static void left(Path top) throws IOException {
        // Whole or not there: what is half deleted would be taken for damage.
        FileTree.delete(Files.move(leaving(top), top.resolve("file-unneeded"), StandardCopyOption.ATOMIC_MOVE));
    }

    @Override
    public Duration confirmed(String persistenceId) {
        return Duration.ZERO;
    }

    @Override
    public Duration sinceFormerWriter() {
        return Duration.ZERO;
    }

    @Override
    public Map<Integer, Long> behind() {
        return Map.of();
    }

    @Override
    public void processEnded(int slot) {}

    @Override
    public Leadership leadership() {
        return new Leadership(OptionalInt.of(slot.nr()), Map.of());
    }

    @Override
    public List<QuorumSlot> voters() {
        return List.of(slot);
    }

    @Override
    public boolean settled() {
        return true;
    }

    /// Others vote when this slot has been started again: see [RatisJournal].
    @Override
    public void follow() {}

    @Override
    JournalState state() {
        return state;
    }

    /// Blocks for one write with a flush.
    @Override
    synchronized CompletableFuture<JournalReply> submit(JournalEntry entry) {
        if (closed) return CompletableFuture.failedFuture(new JournalException("the journal is closed"));
        if (entry.hasRenew() || isPartOnly(entry.getSaveSnapshot())) return CompletableFuture.completedFuture(state.apply(entry));
        try {
            long beganNanos = System.nanoTime();
            var reply = log == null ? remember(entry) : entry.hasSaveSnapshot() ? snapshot(entry) : append(entry);
            flushes.note(directory.toString(), Duration.ofNanos(System.nanoTime() - beganNanos), System.nanoTime());
            if (trouble != null) LOG.info("the journal in {} can be written again", directory);
            trouble = null;
            return CompletableFuture.completedFuture(reply);
        } catch (IOException e) {
            var why = "the journal in %s cannot be written: %s. Free space or repair the disk; the server tries again by itself"
                    .formatted(directory, e.getMessage());
            if (!why.equals(trouble)) LOG.error(why);
            trouble = why;
            return CompletableFuture.failedFuture(new JournalException(why, e));
        }
    }

    // What has come of a snapshot is forgotten with the process that sends it.
    private static boolean isPartOnly(JournalSaveSnapshot save) {
        return save.getPart() + 1 < save.getParts();
    }

    // The files tell this slot at its next start that it founds the group.
    private JournalReply remember(JournalEntry entry) throws IOException {
        if (entry.hasChangeSlots()) {
            var next = new JournalState();
            next.replaceBy(state.image());
            next.apply(entry);
            FileTree.create(directory.getParent());
            replace(directory.getParent(), next);
        }
        return state.apply(entry);
    }

    private JournalReply append(JournalEntry entry) throws IOException {
        log.append(entry);
        return state.apply(entry);
    }

    private JournalReply snapshot(JournalEntry entry) throws IOException {
        var next = new JournalState();
        next.replaceBy(state.image());
        var reply = next.apply(entry);
        if (reply.getOutcome() == JournalReply.Outcome.DONE) begin(next, number + 1);
        return reply;
    }

    @Override
    CompletableFuture<JournalReply> submitAndFollow(JournalEntry entry) {
        return submit(entry);
    }

    @Override
    public Optional<String> slowDisk() {
        return flushes.trouble(System.nanoTime());
    }

    @Override
    public Optional<String> trouble() {
        return Optional.ofNullable(trouble);
    }

    /// The last record is of no consequence after a clean end, so damage to any other one is told from a torn write.
    @Override
    public synchronized void close() {
        if (closed) return;
        closed = true;
        if (log == null) return;
        try {
            log.append(CLOSED);
        } catch (IOException e) {
            LOG.warn("the journal in {} did not close cleanly, which loses nothing: {}", directory, e.getMessage());
        } finally {
            log.close();
        }
    }
}
