package dev.cairn.fuse.admin;

import dev.cairn.proto.AdminReply;
import dev.cairn.proto.AdminRequest;
import dev.cairn.transaction.Total;

/// A mount answers with one page of a list at a time. This is the one place that knows how each list goes on.
public final class Pages {
    private Pages() {}

    /// The request for the page that follows `reply`, or null after the last page.
    public static AdminRequest next(AdminRequest asked, AdminReply reply) {
        var next = asked.toBuilder();
        return advance(next, reply) ? next.build() : null;
    }

    @SuppressWarnings("RefactorSwitch") // Most cases return early.
    private static boolean advance(AdminRequest.Builder request, AdminReply reply) {
        switch (request.getBodyCase()) {
            case WALK_INODES -> {
                var page = reply.getWalkInodes();
                if (!page.getMore() || page.getRowsCount() == 0) return false;
                var last = page.getRowsList().getLast();
                long ino = last.getIno() + 1;
                long major = ino == 0 ? last.getMajor() + 1 : last.getMajor();
                request.getWalkInodesBuilder().setFirstMajor(major).setFirstIno(ino);
                return ino != 0 || major != 0;
            }
            case MAP_EXTENTS -> {
                var page = reply.getMapExtents();
                if (!page.getMore() || page.getRowsCount() == 0) return false;
                var last = page.getRowsList().getLast();
                long asked = request.getMapExtents().getFirstBlock();
                return request.getMapExtentsBuilder().setFirstBlock(last.getLogical() + last.getCount()).getFirstBlock() > asked;
            }
            case INO_PATH -> {
                request.getInoPathBuilder().setAfterDir(reply.getInoPath().getDir()).setAfterPos(reply.getInoPath().getPos());
                return reply.getInoPath().getFound();
            }
            case HIDDEN_XATTRS -> {
                request.getHiddenXattrsBuilder().setSkip(request.getHiddenXattrs().getSkip() + reply.getHiddenXattrs().getNamesCount());
                return reply.getHiddenXattrs().getMore();
            }
            case SEARCH_XATTRS -> {
                if (!reply.getSearchXattrs().getMore()) return false;
                request.getSearchXattrsBuilder().setFirstIno(reply.getSearchXattrs().getInosList().getLast() + 1);
                return true;
            }
            case WALK_XATTR_INDEX -> {
                if (!reply.getWalkXattrIndex().getMore()) return false;
                var last = reply.getWalkXattrIndex().getRowsList().getLast();
                // No inode has the greatest number.
                request.getWalkXattrIndexBuilder().setFirst(last.toBuilder().setIno(last.getIno() + 1));
                return true;
            }
            case GET_TOTALS -> {
                var page = reply.getTotalsRead().getTotalsList();
                if (page.isEmpty() || Total.of(page.getLast()).equals(Total.of(request.getGetTotals().getFirst()))) return false;
                request.getGetTotalsBuilder().setFirst(Total.of(page.getLast()).message());
                return true;
            }
            case LIST_WAITS -> {
                var page = reply.getWaitsListed().getWaitsList();
                if (page.isEmpty()) return false;
                request.getListWaitsBuilder().setAfter(page.getLast().getNr());
                return true;
            }
            case GET_SNAPSHOTS -> {
                var page = reply.getSnapshots().getSnapshotsList();
                if (page.isEmpty()) return false;
                request.getGetSnapshotsBuilder().setAfterNr(page.getLast().getNr());
                return true;
            }
            case DIFF_SNAPSHOTS -> {
                return request.getDiffSnapshotsBuilder().setFirstIno(reply.getDiffSnapshots().getNextIno()).getFirstIno() != 0;
            }
            case DIFF_FILE -> {
                return request.getDiffFileBuilder().setFirstBlock(reply.getDiffFile().getNextBlock()).getFirstBlock() != 0;
            }
            case LIST_CHANGES -> {
                request.getListChangesBuilder().clearManifest().setAt(reply.getListChanges().getMore());
                return reply.getListChanges().hasMore();
            }
            case FORGET_NAMES -> {
                request.getForgetNamesBuilder().setThrough(reply.getForgetNames().getThrough());
                return reply.getForgetNames().getMore();
            }
            case FIND -> {
                request.getFindBuilder().clearPlace().addAllPlace(reply.getFind().getPlaceList());
                return reply.getFind().getPlaceCount() > 0;
            }
            case LIST_DELETED -> {
                var page = reply.getListDeleted();
                request.getListDeletedBuilder().setSeq(page.getSeq()).setIno(page.getIno()).setPos(page.getPos());
                return page.getMore();
            }
            default -> throw new IllegalArgumentException(request.getBodyCase() + " is not a list");
        }
    }
}
