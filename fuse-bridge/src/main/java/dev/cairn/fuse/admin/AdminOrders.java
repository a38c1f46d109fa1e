package dev.cairn.fuse.admin;

import com.google.protobuf.ByteString;
import dev.cairn.block.DeviceException;
import dev.cairn.block.Formats;
import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Digests;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.filesystem.Retention;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.filesystem.data.Archive;
import dev.cairn.filesystem.data.FileData;
import dev.cairn.filesystem.names.DeletedFiles;
import dev.cairn.filesystem.names.RemovedNames;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.filesystem.values.Restored;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.filesystem.values.Time;
import dev.cairn.proto.AdminReply;
import dev.cairn.proto.GetTotals;
import dev.cairn.proto.Note;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.TotalCounts;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.Total;
import dev.cairn.transaction.Tx;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;

/// Admin requests that change the volume, or wait for an archive.
final class AdminOrders {
    /// Does a bounded part of the work from byte `done` on, and returns its bytes.
    private interface Part {
        long run(Tx tx, long done);
    }

    private AdminOrders() {}

    static void syncMount(AdminCall call, AdminReply.Builder reply) {
        var failure = "Input/output error; 'cairn status' says why";
        try {
            call.request.commit();
            failure = null;
        } catch (Errno.Failure _) {
            // A loss, if there is one, is the better explanation.
        }
        var why = call.asked.getSyncMount().getKeepsReport() ? failure : call.request.calls.losses.takeForSync().orElse(failure);
        if (why != null) throw new AdminCall.Refusal(Errno.EIO, why);
    }

    static void setProject(AdminCall call, AdminReply.Builder reply) {
        var set = call.asked.getSetProject();
        long[] inos = inos(call, set.getInosList());
        changeInodes(call, OperationKind.SETATTR, inos, tx -> Attributes.setProject(tx, inos, set.getProject()));
    }

    private static void changeInodes(AdminCall call, OperationKind kind, long[] inos, Consumer<Tx> change) {
        call.apply(kind, tx -> call.request.protection.changeInodes(tx, inos, () -> change.accept(tx)));
    }

    static void setRetention(AdminCall call, AdminReply.Builder reply) {
        var set = call.asked.getSetRetention();
        if (set.getUntil() < 0) throw new AdminCall.Refusal(Errno.EINVAL, "there is no such time");
        long[] inos = inos(call, set.getInosList());
        writeBackMappings(call, inos);
        changeInodes(call, OperationKind.SETATTR, inos, tx -> Retention.set(tx, inos, set.getUntil()));
    }

    /// What mappings have stored so far belongs to the retained contents. Taking the lock would not do: a machine can have dirty pages
    /// under a read lock, and their write-back would come after the retention.
    private static void writeBackMappings(AdminCall call, long[] inos) {
        var calls = call.request.calls;
        boolean late = calls.coherence.writeBackFiles(inos).join().length > 0;
        if (!late && calls.settings.cache().shared()) {
            var question = ServerRequest.newBuilder();
            Arrays.stream(inos).forEach(question.getFindUsersBuilder()::addWriteBackInos);
            late = call.run(OperationKind.GETATTR, tx -> tx.ask(question)).getUsersFound().getInosCount() > 0;
        }
        if (late) throw new AdminCall.Refusal(Errno.EBUSY, "the stores of a program's mapping are still being written back; try again");
    }

    private static long[] inos(AdminCall call, List<Long> given) {
        return given.isEmpty() ? new long[] {call.ino()} : given.stream().mapToLong(Long::longValue).toArray();
    }

    static void setLimits(AdminCall call, AdminReply.Builder reply) {
        var set = call.asked.getSetLimits();
        boolean ofXattrs = set.getTotal().getKind() == TotalCounts.Kind.XATTR;
        if (!ofXattrs && set.getTotal().getId() == 0) throw new AdminCall.Refusal(Errno.EINVAL, "root and project 0 cannot have limits");
        if (ofXattrs && call.read(OperationKind.STATFS, ReadTx::format) < Formats.V3)
            throw new AdminCall.Refusal(Errno.EINVAL, "limits of totl. sums need format 3; run 'cairn upgrade DIR'");
        var owner = Total.of(set.getTotal()).message();
        var question = ServerRequest.newBuilder()
                .setGetTotals(GetTotals.newBuilder().setFirst(owner).setLast(owner).setLimited(true).setMost(1));
        var before = call.run(OperationKind.STATFS, tx -> tx.ask(question)).getTotalsRead().getTotalsList();
        call.apply(OperationKind.SETATTR, tx -> tx.ask(ServerRequest.newBuilder().setSetLimits(set)));
        before.forEach(former -> call.request.protection.limitsChanged(former, set.getTotal().getLimits()));
    }

    static void forgetNames(AdminCall call, AdminReply.Builder reply) {
        long given = call.asked.getForgetNames().getThrough();
        long through = given != 0 ? given : call.read(OperationKind.STATFS, ReadTx::horizon);
        boolean more = call.run(OperationKind.FORGET_NAMES, tx -> RemovedNames.forget(tx, through));
        call.request.protection.forgotNames();
        reply.getForgetNamesBuilder().setThrough(through).setMore(more);
    }

    private static void inParts(AdminCall call, OperationKind kind, long length, boolean dryRun, Part part) {
        long done = 0;
        do {
            long from = done;
            done += dryRun ? runAndUndo(call, kind, part, from) : call.run(kind, tx -> part.run(tx, from));
        } while (done < length);
    }

    /// A failure undoes the operation, so a dry run meets exactly the checks of the real one.
    private static long runAndUndo(AdminCall call, OperationKind kind, Part part, long from) {
        var bytes = new AtomicLong();
        try {
            call.apply(kind, tx -> {
                bytes.set(part.run(tx, from));
                // A part without bytes only goes on with an earlier truncation, which would never end if it were undone.
                if (bytes.get() > 0) throw Errno.ECANCELED.failure();
            });
        } catch (Errno.Failure e) {
            if (e.errno() != Errno.ECANCELED) throw e;
        }
        return bytes.get();
    }

    static void release(AdminCall call, AdminReply.Builder reply) {
        boolean dryRun = call.asked.hasTryRelease();
        var release = dryRun ? call.asked.getTryRelease() : call.asked.getRelease();
        // An empty range at the file's end frees preallocated blocks, and would not be undone.
        boolean keepsPreallocated = dryRun || release.getKeepPreallocated();
        inParts(call, OperationKind.RELEASE, release.getLength(), dryRun, (tx, done) -> Archive.release(tx, call.ino(),
                release.getDataVersion(), release.getOffset() + done, release.getLength() - done, keepsPreallocated));
    }

    static void punchOffline(AdminCall call, AdminReply.Builder reply) {
        boolean dryRun = call.asked.hasTryPunchOffline();
        var punch = dryRun ? call.asked.getTryPunchOffline() : call.asked.getPunchOffline();
        Part part = (tx, done) -> Archive.punch(tx, call.ino(), punch.getDataVersion(), punch.getOffset() + done, punch.getLength() - done);
        // Each part checks only its own extents, and a late refusal must not leave the first ones punched.
        inParts(call, OperationKind.PUNCH_OFFLINE, punch.getLength(), true, part);
        if (dryRun) return;
        try {
            inParts(call, OperationKind.PUNCH_OFFLINE, punch.getLength(), false, part);
        } finally {
            // The kernel keeps its pages of released blocks.
            if (call.request.calls.known.mayHavePages(call.ino())) call.request.dropPages(call.ino(), punch.getOffset(), punch.getLength());
        }
    }

    /// With a version, the blocks take the place of offline ones: they are staged.
    static void moveBlocks(AdminCall call, AdminReply.Builder reply) {
        boolean dryRun = call.asked.hasTryMoveBlocks();
        var move = dryRun ? call.asked.getTryMoveBlocks() : call.asked.getMoveBlocks();
        long source = move.getFromIno();
        long length = move.getLength();
        boolean stages = move.getDataVersion() != 0;
        // A write of the source that is under way would go on in the blocks when they are another file's.
        call.request.enterGateAlone(source);
        inParts(call, stages ? OperationKind.STAGE : OperationKind.MOVE_BLOCKS, length, dryRun, (tx, done) -> {
            long from = move.getFromOffset() + done;
            long to = move.getOffset() + done;
            return stages ? Archive.stage(tx, source, from, call.ino(), to, length - done, move.getDataVersion(), Time.now())
                    : Archive.move(tx, source, from, call.ino(), to, length - done, Time.now());
        });
        if (dryRun) return;
        if (call.request.calls.known.mayHavePages(source)) call.request.dropPages(source, move.getFromOffset(), length);
        // Staging changes no contents, and a reader may wait there with a page locked.
        if (stages) return;
        call.request.dropPages(call.ino(), move.getOffset(), length);
        // A read of the source that is under way ends before the commit: it must not see what is written to the blocks next.
        call.makeDurable();
    }

    static void prepareStage(AdminCall call, AdminReply.Builder reply) {
        var move = call.asked.getPrepareStage();
        call.apply(OperationKind.FALLOCATE,
                tx -> Archive.prepareStage(tx, move.getFromIno(), move.getFromOffset(), call.ino(), move.getOffset(), move.getLength()));
    }

    static void bringContents(AdminCall call, AdminReply.Builder reply) {
        var bring = call.asked.getBringContents();
        call.apply(OperationKind.REQUIRE_CONTENTS, tx -> Archive.requireContents(tx, call.ino(), bring.getOffset(), bring.getLength()));
    }

    static void readBlock(AdminCall call, AdminReply.Builder reply) {
        var plan = call.request.plan;
        call.apply(OperationKind.READ, tx -> FileData.planRead(tx, call.ino(), call.asked.getReadBlock(), Sizes.BLOCK_BYTES, plan));
        var block = call.request.buffer.payload();
        try {
            call.request.calls.client.read(plan, block);
        } catch (DeviceException e) {
            throw new AdminCall.Refusal(call.request.calls.ioFailed(plan, "read", e).errno(), e.getMessage());
        }
        reply.setBlock(ByteString.copyFrom(block.asSlice(0, plan.bytes()).asByteBuffer()));
    }

    static void restore(AdminCall call, AdminReply.Builder reply) {
        var from = call.asked.getRestore();
        var restored = new Restored(from.hasDataVersion() ? from.getDataVersion() : null, from.hasSize() ? from.getSize() : null,
                from.getOffline(), from.hasCtimeSec() ? time(from.getCtimeSec(), from.getCtimeNsec()) : null,
                from.hasCrtimeSec() ? time(from.getCrtimeSec(), from.getCrtimeNsec()) : null, from.hasProject() ? from.getProject() : null,
                from.hasRetained() ? from.getRetained() : null);
        if (from.getRetained()) writeBackMappings(call, new long[] {call.ino()});
        changeInodes(call, OperationKind.RESTORE, new long[] {call.ino()}, tx -> Archive.restore(tx, call.ino(), restored));
        call.request.calls.kernelCache.attributesChanged(call.ino());
    }

    private static Time time(long sec, int nsec) {
        if (nsec < 0 || nsec > 999_999_999) throw Errno.EINVAL.failure();
        return new Time(sec, nsec);
    }

    static void writeNotes(AdminCall call, AdminReply.Builder reply) {
        var write = call.asked.getWriteNotes();
        // An agent that makes room removes notes, so that must work on a full volume.
        boolean adds = write.getNotesList().stream().anyMatch(Note::hasValue) || !write.getSha256().isEmpty();
        call.apply(adds ? OperationKind.SETXATTR : OperationKind.REMOVEXATTR, tx -> {
            Archive.note(tx, call.ino(), write.getDataVersion(), write.getWhileExists(), notes(write.getExpectedList()),
                    notes(write.getNotesList()), Time.now());
            if (!write.getSha256().isEmpty()) Digests.record(tx, call.ino(), write.getDataVersion(), write.getSha256().toByteArray());
        });
    }

    private static List<Xattrs.Note> notes(List<Note> notes) {
        return notes.stream()
                .map(note -> new Xattrs.Note(note.getName().toByteArray(), note.hasValue() ? note.getValue().toByteArray() : null))
                .toList();
    }

    static void undelete(AdminCall call, AdminReply.Builder reply) {
        byte[] name = call.asked.getUndelete().getName().toByteArray();
        call.apply(OperationKind.UNDELETE, tx ->
                DeletedFiles.undelete(tx, call.asked.getUndelete().getIno(), call.ino(), name, Time.now()));
        call.request.calls.kernelCache.nameChanged(call.ino(), name);
    }

    static void forgetDeleted(AdminCall call, AdminReply.Builder reply) {
        var forget = call.asked.getForgetDeleted();
        var notes = forget.getNotesList().stream().map(ByteString::toByteArray).toList();
        long next = 0;
        do {
            long from = next;
            next = call.run(OperationKind.FORGET_DELETED, tx -> {
                long step = DeletedFiles.shedStep(tx, forget.getIno(), notes, forget.getForce(), from);
                if (step == Outcome.STEPS_DONE)
                    reply.getForgetDeletedBuilder().setGone(DeletedFiles.forget(tx, forget.getIno(), notes, forget.getForce()));
                return step;
            });
        } while (next != Outcome.STEPS_DONE);
    }

    /// The server has the queue of the calls that wait for the archive.
    static void askQueue(AdminCall call, AdminReply.Builder reply) {
        long waiter = call.request.buffer.unique();
        var body = ServerRequest.newBuilder();
        switch (call.asked.getBodyCase()) {
            case LIST_WAITS -> body.setListWaits(call.asked.getListWaits().toBuilder().setWaiter(waiter));
            case TAKE_WAITS -> body.setTakeWaits(call.asked.getTakeWaits().toBuilder().setWaiter(waiter));
            case AWAIT_FULL -> body.setAwaitFull(call.asked.getAwaitFull().toBuilder().setWaiter(waiter));
            default -> body.setFailWaits(call.asked.getFailWaits());
        }
        var answered = call.request.calls.ask(waiter, body);
        var said = body.hasFailWaits() ? answered.join() : call.request.awaitOthers(answered);
        if (said == null) throw new AdminCall.Refusal(Errno.EAGAIN, "the mount is registering again; repeat the command");
        switch (said.getBodyCase()) {
            case WAITS_LISTED -> reply.setWaitsListed(said.getWaitsListed());
            case WAITS_TAKEN -> reply.setWaitsTaken(said.getWaitsTaken());
            case VOLUME_FULL -> reply.setVolumeFull(said.getVolumeFull());
            case WAITS_FAILED -> reply.setWaitsFailed(said.getWaitsFailed());
            case CONTENTS -> throw new AdminCall.Refusal(Errno.EBUSY, "too many commands of this key follow the recalls; end some");
            default -> throw new AdminCall.Refusal(Errno.EINTR, "interrupted");
        }
    }
}
