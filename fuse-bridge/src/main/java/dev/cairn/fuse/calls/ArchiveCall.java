package dev.cairn.fuse.calls;

import static dev.cairn.fuse.calls.AdminService.refused;

import com.google.protobuf.ByteString;
import dev.cairn.block.DeviceException;
import dev.cairn.filesystem.DataIo;
import dev.cairn.filesystem.Digests;
import dev.cairn.filesystem.FileSystem;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.filesystem.Restored;
import dev.cairn.filesystem.Time;
import dev.cairn.fuse.calls.Runner.Next;
import dev.cairn.fuse.calls.Runner.On;
import dev.cairn.proto.AdminReply;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.ForgetDeletedReply;
import dev.cairn.proto.Note;
import dev.cairn.proto.Restore;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.transaction.Coordinator;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Operation.Hold;
import dev.cairn.transaction.Tx;
import java.lang.foreign.Arena;
import java.util.List;

/// IOCTL: what archives and their agents ask through [AdminIoctl].
///
///     OPERATE, in as many steps as it takes -> DROP_SOURCE, DROP_TARGET: pages of blocks that have moved -> COMMIT -> answer
///     ASK: the server has the queue of those who wait for the archive                                              -> answer
final class ArchiveCall extends Call {
    private enum Step { OPERATE, DROP_SOURCE, DROP_TARGET, COMMIT, ASK }

    private Step step;
    private long nextStep;
    private AdminRequest request;
    private ServerReply said;
    /// The inode that is meant.
    private long node;
    private long done, stepBytes;
    /// A deleted file, for good.
    private boolean gone;

    ArchiveCall(Runner runner) {
        super(runner);
    }

    @Override
    Next begin() {
        try {
            request = AdminService.request(buffer);
        } catch (Errno.Failure e) {
            return runner.answer(e.errno());
        }
        done = 0;
        if (request.getProtocol() != AdminIoctl.PROTOCOL) return answer(AdminService.otherProtocol(request));
        if (!AdminService.isOperator(buffer)) return answer(refused(Errno.EPERM, "only root and the node's user may do this"));
        node = AdminService.node(request, buffer);
        switch (request.getBodyCase()) {
            case LIST_WAITS, TAKE_WAITS, FAIL_WAITS, AWAIT_FULL -> {
                return ask();
            }
            default -> step = Step.OPERATE;
        }
        // A write of the source that is under way would go on in the blocks when they are another file's.
        return !request.hasMoveBlocks() || runner.enterGateAlone(request.getMoveBlocks().getFromIno()) ? Next.SUBMIT : Next.AWAY;
    }

    private boolean stages() {
        return request.getMoveBlocks().getDataVersion() != 0;
    }

    @Override
    OperationKind kind() {
        return switch (request.getBodyCase()) {
            case RELEASE -> OperationKind.RELEASE;
            case MOVE_BLOCKS -> stages() ? OperationKind.STAGE : OperationKind.MOVE_BLOCKS;
            case PUNCH_OFFLINE -> OperationKind.PUNCH_OFFLINE;
            case PREPARE_STAGE -> OperationKind.FALLOCATE;
            case RESTORE -> OperationKind.RESTORE;
            // Who releases takes notes away, and that makes room.
            case WRITE_NOTES -> request.getWriteNotes().getNotesList().stream().anyMatch(Note::hasValue) || !request.getWriteNotes().getSha256().isEmpty()
                    ? OperationKind.SETXATTR : OperationKind.REMOVEXATTR;
            case UNDELETE -> OperationKind.UNDELETE;
            case FORGET_DELETED -> OperationKind.FORGET_DELETED;
            default -> OperationKind.REQUIRE_CONTENTS;
        };
    }

    @Override
    void attempt(Tx tx) {
        var fs = calls.fileSystem;
        switch (request.getBodyCase()) {
            case RELEASE -> {
                var release = request.getRelease();
                stepBytes = fs.release(tx, node, release.getDataVersion(), release.getOffset() + done, release.getLength() - done);
            }
            case MOVE_BLOCKS -> {
                var move = request.getMoveBlocks();
                long from = move.getFromOffset() + done, to = move.getOffset() + done, length = move.getLength() - done;
                stepBytes = stages() ? fs.stage(tx, move.getFromIno(), from, node, to, length, move.getDataVersion(), Calls.now())
                        : fs.moveBlocks(tx, move.getFromIno(), from, node, to, length, Calls.now());
            }
            case PUNCH_OFFLINE -> {
                var punch = request.getPunchOffline();
                stepBytes = fs.punchOffline(tx, node, punch.getDataVersion(), punch.getOffset() + done, punch.getLength() - done);
            }
            case RESTORE -> fs.restore(tx, node, restored(request.getRestore()));
            case PREPARE_STAGE -> {
                var move = request.getPrepareStage();
                fs.prepareStage(tx, move.getFromIno(), move.getFromOffset(), node, move.getOffset(), move.getLength());
            }
            case WRITE_NOTES -> {
                var write = request.getWriteNotes();
                fs.note(tx, node, write.getDataVersion(), write.getWhileExists(), notes(write.getExpectedList()), notes(write.getNotesList()), Calls.now());
                if (!write.getSha256().isEmpty()) Digests.record(tx, node, write.getDataVersion(), write.getSha256().toByteArray());
            }
            case UNDELETE -> fs.undelete(tx, request.getUndelete().getIno(), node, request.getUndelete().getName().toByteArray(), Calls.now());
            case FORGET_DELETED -> {
                var forget = request.getForgetDeleted();
                var notes = forget.getNotesList().stream().map(ByteString::toByteArray).toList();
                nextStep = fs.shedDeletedStep(tx, forget.getIno(), notes, forget.getForce(), done);
                if (nextStep == FileSystem.STEPS_DONE) gone = fs.forgetDeleted(tx, forget.getIno(), notes, forget.getForce());
            }
            case READ_BLOCK -> fs.planRead(tx, node, request.getReadBlock(), FileSystem.BLOCK_BYTES, runner.plan);
            default -> fs.requireContents(tx, node, request.getBringContents().getOffset(), request.getBringContents().getLength());
        }
    }

    private static List<FileSystem.Note> notes(List<Note> notes) {
        return notes.stream().map(note -> new FileSystem.Note(note.getName().toByteArray(), note.hasValue() ? note.getValue().toByteArray() : null)).toList();
    }

    private static Restored restored(Restore from) {
        return new Restored(from.hasDataVersion() ? from.getDataVersion() : null, from.hasSize() ? from.getSize() : null, from.getOffline(),
                from.hasCtimeSec() ? time(from.getCtimeSec(), from.getCtimeNsec()) : null,
                from.hasCrtimeSec() ? time(from.getCrtimeSec(), from.getCrtimeNsec()) : null, from.hasProject() ? from.getProject() : null,
                from.hasRetained() ? from.getRetained() : null);
    }

    private static Time time(long sec, int nsec) {
        if (nsec < 0 || nsec > 999_999_999) throw Errno.EINVAL.failure();
        return new Time(sec, nsec);
    }

    @Override
    Next after(On thread) {
        return switch (step) {
            case OPERATE -> afterOperation(thread);
            case DROP_SOURCE, DROP_TARGET -> dropped();
            case COMMIT -> answer(runner.error == null ? reply() : refused(runner.error, "it is done, but not durable"));
            case ASK -> answer(said());
        };
    }

    private Next afterOperation(On thread) {
        if (runner.error != null) return answer(refused(runner.error, runner.error.name()));
        if (request.hasReadBlock()) return thread == On.IO ? answer(block()) : Next.ELSEWHERE;
        if (kind().hold() == Hold.READ) return answer(reply());
        if (request.hasForgetDeleted() && nextStep != FileSystem.STEPS_DONE) {
            done = nextStep;
            return Next.SUBMIT;
        }
        switch (request.getBodyCase()) {
            case RESTORE -> calls.kernelCache.attributesChanged(node);
            case WRITE_NOTES, FORGET_DELETED, PREPARE_STAGE -> {}
            case UNDELETE -> {
                if (thread != On.IO) return Next.ELSEWHERE;
                calls.kernelCache.nameCame(node, request.getUndelete().getName().toByteArray());
            }
            default -> {
                done += stepBytes;
                if (done < length()) return Next.SUBMIT;
            }
        }
        if (!request.hasMoveBlocks()) return committed(calls.durability.all());
        step = Step.DROP_SOURCE;
        var move = request.getMoveBlocks();
        return calls.known.mayHavePages(move.getFromIno()) ? dropPages(move.getFromIno(), move.getFromOffset(), move.getLength()) : dropped();
    }

    private AdminReply block() {
        try (var arena = Arena.ofConfined()) {
            var block = arena.allocate(FileSystem.BLOCK_BYTES, FileSystem.BLOCK_BYTES);
            DataIo.read(runner.plan, block);
            return AdminReply.newBuilder().setBlock(ByteString.copyFrom(block.asSlice(0, runner.plan.bytes()).asByteBuffer())).build();
        } catch (DeviceException e) {
            calls.ioFailed(e);
            return refused(Errno.EIO, e.getMessage());
        } finally {
            runner.plan.release();
        }
    }

    private long length() {
        return switch (request.getBodyCase()) {
            case RELEASE -> request.getRelease().getLength();
            case MOVE_BLOCKS -> request.getMoveBlocks().getLength();
            default -> request.getPunchOffline().getLength();
        };
    }

    @Override
    Next dropped() {
        // Of what was offline the kernel has nothing. But somebody may wait there with a page locked.
        if (stages()) return committed(calls.durability.all());
        if (step == Step.DROP_SOURCE) {
            step = Step.DROP_TARGET;
            return dropPages(node, request.getMoveBlocks().getOffset(), request.getMoveBlocks().getLength());
        }
        // A read of the source that is under way ends before the commit: it must not see what is written to the blocks next.
        return committed(true);
    }

    private Next committed(boolean durable) {
        runner.leaveGate();
        if (!durable) return answer(reply());
        step = Step.COMMIT;
        return Next.COMMIT;
    }

    private AdminReply reply() {
        return request.hasForgetDeleted() ? AdminReply.newBuilder().setForgetDeleted(ForgetDeletedReply.newBuilder().setGone(gone)).build() : AdminReply.getDefaultInstance();
    }

    private Next answer(AdminReply with) {
        AdminService.answer(buffer, with);
        return runner.answer(null);
    }

    // ---- the queue

    private Next ask() {
        step = Step.ASK;
        long waiter = buffer.unique();
        calls.waiting.add(waiter);
        var body = ServerRequest.newBuilder();
        switch (request.getBodyCase()) {
            case LIST_WAITS -> body.setListWaits(request.getListWaits().toBuilder().setWaiter(waiter));
            case TAKE_WAITS -> body.setTakeWaits(request.getTakeWaits().toBuilder().setWaiter(waiter));
            case AWAIT_FULL -> body.setAwaitFull(request.getAwaitFull().toBuilder().setWaiter(waiter));
            default -> body.setFailWaits(request.getFailWaits());
        }
        return runner.awaiting(then -> calls.submitter.submit(new Coordinator.Ask(body.build(), reply -> {
            said = reply;
            calls.waiting.remove(waiter);
            then.run();
        })));
    }

    private AdminReply said() {
        if (said == null) return refused(Errno.EAGAIN, "the mount is registering again; repeat the command");
        return switch (said.getBodyCase()) {
            case WAITS_LISTED -> AdminReply.newBuilder().setWaitsListed(said.getWaitsListed()).build();
            case WAITS_TAKEN -> AdminReply.newBuilder().setWaitsTaken(said.getWaitsTaken()).build();
            case VOLUME_FULL -> AdminReply.newBuilder().setVolumeFull(said.getVolumeFull()).build();
            case WAITS_FAILED -> AdminReply.newBuilder().setWaitsFailed(said.getWaitsFailed()).build();
            default -> refused(Errno.EINTR, "interrupted");
        };
    }
}
