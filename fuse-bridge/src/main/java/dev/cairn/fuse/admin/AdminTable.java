package dev.cairn.fuse.admin;

import static dev.cairn.fuse.admin.AdminTable.Who.ANYONE;
import static dev.cairn.fuse.admin.AdminTable.Who.OPERATOR;
import static dev.cairn.fuse.admin.AdminTable.Who.ROOT;
import static dev.cairn.fuse.calls.Ioctls.ARCHIVE;
import static dev.cairn.fuse.calls.Ioctls.LOOK;
import static dev.cairn.fuse.calls.Ioctls.ORDER;
import static dev.cairn.fuse.calls.Ioctls.QUESTION;
import static dev.cairn.fuse.calls.Ioctls.SNAPSHOTS;

import dev.cairn.proto.AdminReply;
import dev.cairn.proto.AdminRequest;
import dev.cairn.transaction.Errno;
import java.util.function.BiConsumer;

/// Every admin request: the ioctl that carries it, who may make it, and what it does. The command line and the mount read the same row.
final class AdminTable {
    /// OPERATOR is root and the node's user. Paths and searches are not for anyone, since they lead through directories that the caller
    /// may not be able to search. [dev.cairn.fuse.calls.Privileges] says who counts as root.
    enum Who { ANYONE, OPERATOR, ROOT }

    record Row(int ioctl, Who who, BiConsumer<AdminCall, AdminReply.Builder> handler) {}

    private AdminTable() {}

    /// Whether a read-only mount refuses the request. An agent's requests count: others would wait for work that it cannot do there.
    static boolean changes(AdminRequest.BodyCase request) {
        return switch (request) {
            case SYNC_MOUNT, BRING_CONTENTS, READ_BLOCK, LIST_WAITS -> false;
            case CHANGE_SNAPSHOTS, RESTORE_OFFLINE, TAKE_BACK_BLOCKS, FREE_DONOR -> true;
            default -> row(request).ioctl == ORDER || row(request).ioctl == ARCHIVE;
        };
    }

    static Row row(AdminRequest.BodyCase request) {
        return switch (request) {
            case STAT_MORE -> new Row(QUESTION, ANYONE, AdminQueries::statMore);
            case STAT_VOLUME -> new Row(QUESTION, ANYONE, AdminQueries::statVolume);
            case WALK_INODES -> new Row(QUESTION, ANYONE, AdminQueries::walkInodes);
            case MAP_EXTENTS -> new Row(QUESTION, ANYONE, AdminQueries::mapExtents);
            case GET_TOTALS -> new Row(QUESTION, ANYONE, AdminQueries::totals);
            case HIDDEN_XATTRS -> new Row(QUESTION, ANYONE, AdminQueries::hiddenXattrs);
            case GET_REPLY_PART -> new Row(QUESTION, ANYONE, AdminQueries::replyPart);
            case INO_PATH -> new Row(QUESTION, ROOT, AdminQueries::inoPath);
            case SEARCH_XATTRS -> new Row(QUESTION, ROOT, AdminQueries::searchXattrs);
            case WALK_XATTR_INDEX -> new Row(QUESTION, ROOT, AdminQueries::walkXattrIndex);

            case RECORD_COMMAND -> new Row(QUESTION, OPERATOR, (call, _) -> {
                if (!call.request.calls.commands.offer(call.asked.getRecordCommand())) {
                    throw new AdminCall.Refusal(Errno.EAGAIN, "too many commands wait to be recorded");
                }
            });
            case SYNC_MOUNT -> new Row(ORDER, ANYONE, AdminOrders::syncMount);
            case SET_PROJECT -> new Row(ORDER, ROOT, AdminOrders::setProject);
            case SET_LIMITS -> new Row(ORDER, ROOT, AdminOrders::setLimits);
            case SET_RETENTION -> new Row(ORDER, ROOT, AdminOrders::setRetention);
            case FORGET_NAMES -> new Row(ORDER, OPERATOR, AdminOrders::forgetNames);

            case RELEASE, TRY_RELEASE -> new Row(ARCHIVE, OPERATOR, AdminOrders::release);
            case MOVE_BLOCKS, TRY_MOVE_BLOCKS -> new Row(ARCHIVE, OPERATOR, AdminOrders::moveBlocks);
            case PUNCH_OFFLINE, TRY_PUNCH_OFFLINE -> new Row(ARCHIVE, OPERATOR, AdminOrders::punchOffline);
            case PREPARE_STAGE -> new Row(ARCHIVE, OPERATOR, AdminOrders::prepareStage);
            case RESTORE -> new Row(ARCHIVE, OPERATOR, AdminOrders::restore);
            case WRITE_NOTES -> new Row(ARCHIVE, OPERATOR, AdminOrders::writeNotes);
            case UNDELETE -> new Row(ARCHIVE, OPERATOR, AdminOrders::undelete);
            case FORGET_DELETED -> new Row(ARCHIVE, OPERATOR, AdminOrders::forgetDeleted);
            case BRING_CONTENTS -> new Row(ARCHIVE, OPERATOR, AdminOrders::bringContents);
            case READ_BLOCK -> new Row(ARCHIVE, OPERATOR, AdminOrders::readBlock);
            case LIST_WAITS, TAKE_WAITS, FAIL_WAITS, AWAIT_FULL -> new Row(ARCHIVE, OPERATOR, AdminOrders::askQueue);

            case LIST_CHANGES -> new Row(LOOK, OPERATOR, AdminScans::changes);
            case FIND -> new Row(LOOK, OPERATOR, AdminScans::find);
            case LIST_DELETED -> new Row(LOOK, OPERATOR, AdminScans::deleted);
            case SUM_TREE -> new Row(LOOK, ANYONE, AdminScans::sumTree);

            case GET_SNAPSHOTS -> new Row(SNAPSHOTS, ANYONE, AdminRestores::getSnapshots);
            case CHANGE_SNAPSHOTS -> new Row(SNAPSHOTS, ANYONE, AdminRestores::changeSnapshots);
            case RESTORE_OFFLINE -> new Row(SNAPSHOTS, ANYONE, AdminRestores::restoreOffline);
            // By restoring and deleting again and again, a user could keep any readable data from expiring.
            case TAKE_BACK_BLOCKS -> new Row(SNAPSHOTS, OPERATOR, AdminRestores::takeBackBlocks);
            case SURVEY_BLOCKS -> new Row(QUESTION, OPERATOR, AdminRestores::surveyBlocks);
            case FREE_DONOR -> new Row(QUESTION, OPERATOR, AdminRestores::freeDonor);
            case RESTORE_GUARD -> new Row(QUESTION, ANYONE, AdminRestores::setGuard);
            case FIND_WRITERS -> new Row(QUESTION, ANYONE, AdminRestores::findWriters);
            case DIFF_SNAPSHOTS -> new Row(SNAPSHOTS, ANYONE, AdminScans::diffSnapshots);
            // An older node answers ENOSYS only to an unknown QUESTION.
            case DIFF_FILE -> new Row(QUESTION, OPERATOR, AdminScans::diffFile);
            case SEARCH_SNAPSHOTS -> new Row(SNAPSHOTS, OPERATOR, AdminScans::searchSnapshots);

            case BODY_NOT_SET -> new Row(QUESTION, ANYONE, (_, _) -> {
                throw new AdminCall.Refusal(Errno.ENOSYS, "the mount does not know this request");
            });
        };
    }
}
