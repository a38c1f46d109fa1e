package dev.cairn.fuse.admin;

import dev.cairn.linux.FileNames;
import dev.cairn.linux.HeldFile;
import dev.cairn.linux.Libc;
import dev.cairn.proto.AdminReply;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.GetSnapshots;
import dev.cairn.proto.GetTotals;
import dev.cairn.proto.InoPath;
import dev.cairn.proto.SnapshotList;
import dev.cairn.proto.SnapshotsChanged;
import dev.cairn.proto.StatMore;
import dev.cairn.proto.StatMoreReply;
import dev.cairn.proto.StatVolume;
import dev.cairn.proto.StatVolumeReply;
import dev.cairn.proto.TotalCounts;
import dev.cairn.transaction.SnapshotNodes;
import dev.cairn.transaction.Total;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// The requests that programs make of a mounted volume, through one of its files.
@NullMarked
public interface AdminClient {
    interface Visitor<T> {
        void accept(T value) throws IOException;
    }

    interface Condition<T> {
        boolean test(T value) throws IOException;
    }

    final class Refusal extends IOException {
        public final int errno;

        Refusal(AdminReply reply) {
            super(HeldFile.reason(reply.getErrno()) + (reply.getWhy().contains(" ") ? ": " + reply.getWhy() : ""));
            errno = reply.getErrno();
        }
    }

    /// Sends the request by [AdminIoctl]. A program that has its own words for the volume's errors throws them here.
    AdminReply call(AdminRequest.Builder request) throws IOException;

    default AdminReply ask(AdminRequest.Builder request) throws IOException {
        var reply = call(request);
        if (reply.getErrno() != 0) {
            throw new Refusal(reply);
        }
        return reply;
    }

    /// Asks for the pages of a list until one meets the condition. Returns that page, or null.
    default @Nullable AdminReply findPage(AdminRequest.Builder first, Condition<AdminReply> wanted) throws IOException {
        for (var request = first.build(); request != null; ) {
            var page = ask(request.toBuilder());
            if (wanted.test(page)) {
                return page;
            }
            request = Pages.next(request, page);
        }
        return null;
    }

    default void forEachPage(AdminRequest.Builder first, Visitor<AdminReply> visitor) throws IOException {
        findPage(first, page -> {
            visitor.accept(page);
            return false;
        });
    }

    /// @param ino 0 for this file. Root may name any inode of the same snapshot, or of the live volume
    default StatMoreReply stat(long ino) throws IOException {
        return ask(AdminRequest.newBuilder().setIno(SnapshotNodes.ino(ino)).setStatMore(StatMore.getDefaultInstance())).getStatMore();
    }

    default StatVolumeReply statVolume() throws IOException {
        return ask(AdminRequest.newBuilder().setStatVolume(StatVolume.getDefaultInstance())).getStatVolume();
    }

    /// Returns the first of an inode's paths from the volume's root that meets the condition, or null.
    default @Nullable String findPath(long ino, Condition<String> wanted) throws IOException {
        try {
            var found = findPage(AdminRequest.newBuilder().setInoPath(InoPath.newBuilder().setIno(ino)),
                    page -> page.getInoPath().getFound() && wanted.test(FileNames.text(page.getInoPath().getPath().toByteArray())));
            return found == null ? null : FileNames.text(found.getInoPath().getPath().toByteArray());
        } catch (Refusal e) {
            if (e.errno != Libc.ESTALE && e.errno != Libc.ENOENT) {
                throw e;
            }
            return null;
        }
    }

    default List<TotalCounts> totals(GetTotals.Builder question, Predicate<TotalCounts> wanted) throws IOException {
        var found = new ArrayList<TotalCounts>();
        forEachPage(AdminRequest.newBuilder().setGetTotals(question), page -> {
            for (var total : page.getTotalsRead().getTotalsList()) {
                // A page begins with the last row of the page before it.
                if (wanted.test(total) && (found.isEmpty() || !Total.of(found.getLast()).equals(Total.of(total)))) {
                    found.add(total);
                }
            }
        });
        return found;
    }

    /// Oldest first.
    default SnapshotList snapshots(GetSnapshots.Builder question) throws IOException {
        var all = SnapshotList.newBuilder();
        forEachPage(AdminRequest.newBuilder().setGetSnapshots(question), page -> all.mergeFrom(page.getSnapshots()));
        return all.build();
    }

    /// A change for which the guard makes the caller wait is no failure here: see [SnapshotsChanged#getDeferredList].
    default SnapshotsChanged changeSnapshots(ChangeSnapshots.Builder change) throws IOException {
        var changed = ask(AdminRequest.newBuilder().setChangeSnapshots(change)).getSnapshotsChanged();
        if (!changed.getRefused().isEmpty() && changed.getDeferredCount() == 0) {
            throw new IOException(changed.getRefused());
        }
        return changed;
    }
}
