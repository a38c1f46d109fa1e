package dev.cairn.filesystem;

import static dev.cairn.filesystem.CallsTest.n;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.cairn.filesystem.data.Allocation;
import dev.cairn.filesystem.data.Archive;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.Preallocation;
import dev.cairn.filesystem.data.Writes;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.filesystem.values.Flags;
import dev.cairn.filesystem.values.Restored;
import dev.cairn.filesystem.values.SetAttr;
import dev.cairn.filesystem.values.Time;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Tx;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;

/// What is retained can be read, archived and linked to, and nothing else, until its date.
class RetentionTest {
    private static final int BLOCK = 4096;
    private static final long HOUR = 3600, YEAR = 365 * 24 * HOUR;

    private final MemoryVolume volume = new MemoryVolume(1000, 1);

    private long file(long dir, String name) {
        long ino = volume.calling(tx -> Namespace.create(tx, dir, n(name), 0644, Creator.ROOT, volume.now())).ino;
        volume.write(ino, 0, new byte[3 * BLOCK]);
        return ino;
    }

    private long dir(long dir, String name) {
        return volume.calling(tx -> Namespace.mkdir(tx, dir, n(name), 0755, Creator.ROOT, volume.now())).ino;
    }

    private void retain(long ino, long until) {
        volume.doing(tx -> Retention.set(tx, new long[] {ino}, until));
    }

    private boolean retained(long ino) {
        return volume.calling(tx -> Retention.holds(tx, Attributes.get(tx, ino)));
    }

    private void refused(Errno errno, Consumer<Tx> call) {
        assertEquals(errno, assertThrows(Errno.Failure.class, () -> volume.doing(call)).errno());
    }

    private void refused(Consumer<Tx> call) {
        refused(Errno.EPERM, call);
    }

    private void passes(long seconds) {
        volume.clock += 3 * seconds;
    }

    @Test
    void an_unfinished_upload_is_not_retained_until_it_leaves_the_gateways_directory() {
        long bucket = dir(1, "bucket");
        volume.doing(tx -> Xattrs.set(tx, bucket, n(S3Gateway.BUCKET_XATTR), n("1"), 0, false, volume.now()));
        long records = dir(1, "records");
        retain(records, volume.seconds() + YEAR);
        long ledger = file(dir(records, ".sgwtmp"), "ledger");
        retain(bucket, volume.seconds() + YEAR);
        long uploads = dir(bucket, ".sgwtmp"), part = file(dir(uploads, "multipart"), "1"), object = file(uploads, "whole");
        long lock = file(dir(bucket, ".vgwlocks"), "0"), namesake = file(dir(bucket, "d"), ".sgwtmp");
        volume.doing(tx -> Namespace.rename(tx, uploads, n("whole"), bucket, n("object"), 0, Creator.ROOT, volume.now()));
        refused(Errno.EXDEV, tx -> Namespace.rename(tx, bucket, n(".sgwtmp"), bucket, n("records"), 0, Creator.ROOT, volume.now()));
        refused(Errno.EXDEV, tx -> Namespace.rename(tx, bucket, n("d"), bucket, n(".sgwtmp"), Flags.RENAME_EXCHANGE, Creator.ROOT, volume.now()));
        long deeper = file(dir(dir(bucket, "e"), ".vgwlocks"), "ledger");
        passes(2 * HOUR);
        assertThat(new Long[] {uploads, part, lock}).noneMatch(this::retained);
        assertThat(new Long[] {object, namesake, ledger, deeper}).allMatch(this::retained);
    }

    @Test
    void a_retained_file_does_not_change_until_its_date() {
        long file = file(1, "f"), other = file(1, "other"), dir = dir(1, "d");
        volume.doing(tx -> Xattrs.set(tx, file, n("user.a"), n("1"), 0, false, volume.now()));
        var before = volume.inode(file);
        retain(file, volume.seconds() + YEAR);
        passes(YEAR - 1000);
        var plan = new DataPlan();
        var now = volume.now();
        int punch = Flags.FALLOC_PUNCH_HOLE | Flags.FALLOC_KEEP_SIZE;
        refused(tx -> Writes.plan(tx, file, 0, 1, plan, Preallocation.DEFAULT));
        refused(tx -> Writes.planAppend(tx, file, 1, plan, Preallocation.DEFAULT));
        refused(tx -> Allocation.planZero(tx, file, 1, 10, true, plan));
        refused(tx -> Allocation.fallocate(tx, file, punch, 0, BLOCK, now, null));
        refused(tx -> Allocation.fallocate(tx, file, 0, 0, 100 * BLOCK, now, null));
        refused(tx -> Attributes.set(tx, file, SetAttr.NONE.size(0), now));
        refused(tx -> Attributes.set(tx, file, SetAttr.NONE.mode(0777), now));
        refused(tx -> Attributes.set(tx, file, SetAttr.NONE.uid(5), now));
        refused(tx -> Attributes.set(tx, file, SetAttr.NONE.mtime(now), now));
        refused(tx -> Attributes.setProject(tx, new long[] {file}, 7));
        refused(tx -> Xattrs.set(tx, file, n("user.a"), n("2"), 0, false, now));
        refused(tx -> Xattrs.remove(tx, file, n("user.a"), now));
        refused(tx -> Namespace.unlink(tx, 1, n("f"), now));
        refused(tx -> Namespace.rename(tx, 1, n("f"), 1, n("g"), 0, Creator.ROOT, now));
        refused(tx -> Namespace.rename(tx, 1, n("other"), 1, n("f"), 0, Creator.ROOT, now));
        refused(tx -> Namespace.rename(tx, 1, n("f"), dir, n("f"), Flags.RENAME_NOREPLACE, Creator.ROOT, now));
        refused(tx -> Namespace.rename(tx, 1, n("other"), 1, n("f"), Flags.RENAME_EXCHANGE, Creator.ROOT, now));
        refused(tx -> Archive.move(tx, file, 0, other, 4 * BLOCK, BLOCK, now));
        refused(tx -> Archive.move(tx, other, 0, file, 4 * BLOCK, BLOCK, now));
        refused(tx -> Archive.restore(tx, file, new Restored(null, null, false, now, null, null, null)));
        var after = volume.inode(file);
        after.retainedUntil = 0;
        assertArrayEquals(before.encode(), withIndexes(after, before).encode());

        passes(1000);
        volume.write(file, 0, new byte[1]);
        volume.doing(tx -> Namespace.unlink(tx, 1, n("f"), now));
        Checker.check(volume);
    }

    private static Inode withIndexes(Inode inode, Inode from) {
        inode.metaSeq = from.metaSeq;
        return inode;
    }

    @Test
    void archives_links_and_other_attributes_go_on() {
        long file = file(1, "f");
        long version = volume.inode(file).dataVersion;
        retain(file, Retention.WITHOUT_END);
        volume.release(file, version, 0, 3 * BLOCK);
        refused(tx -> Archive.punch(tx, file, version, 0, BLOCK));
        volume.stage(file, version, 0, new byte[3 * BLOCK]);
        assertEquals(3, volume.inode(file).onlineBlocks);
        volume.doing(tx -> Namespace.link(tx, file, 1, n("second"), volume.now()));
        refused(tx -> Namespace.unlink(tx, 1, n("second"), volume.now()));
        volume.doing(tx -> Xattrs.set(tx, file, n("trusted.copies"), n("2"), 0, false, volume.now()));
        volume.doing(tx -> Xattrs.remove(tx, file, n("trusted.copies"), volume.now()));
        Checker.check(volume);
    }

    /// The ancestor's bit, as its archives set it: other attributes come together with its end.
    @Test
    void the_bit_has_no_date_and_ends_by_hand() {
        long file = file(1, "f"), dir = dir(1, "d");
        volume.doing(tx -> Archive.restore(tx, file, bit(true, null)));
        assertEquals(Retention.WITHOUT_END, volume.inode(file).retainedUntil);
        refused(tx -> Archive.restore(tx, file, bit(true, 5L)));
        refused(Errno.EINVAL, tx -> Archive.restore(tx, dir, bit(true, null)));
        volume.doing(tx -> Archive.restore(tx, file, bit(false, 5L)));
        assertEquals(5, volume.inode(file).project);
        volume.doing(tx -> Archive.restore(tx, file, bit(true, 6L)));
        assertThat(retained(file)).isTrue();
    }

    private static Restored bit(boolean retained, Long project) {
        return new Restored(null, null, false, null, null, project, retained);
    }

    @Test
    void root_may_shorten_it_but_not_for_compliance() {
        long file = file(1, "f"), until = volume.seconds() + YEAR;
        retain(file, until);
        retain(file, until - 1);
        retain(file, until + 1);
        volume.compliance = true;
        refused(tx -> Retention.set(tx, new long[] {file}, until));
        refused(tx -> Retention.set(tx, new long[] {file}, 0));
        refused(tx -> Archive.restore(tx, file, bit(false, null)));
        retain(file, until + 2);
        assertEquals(until + 2, volume.inode(file).retainedUntil);
        passes(YEAR + 2);
        retain(file, 0);
    }

    /// As rsync(1) does it: a file of another name is written, gets its times and is renamed.
    @Test
    void what_comes_below_a_retained_directory_settles_and_is_retained() {
        long dir = dir(1, "2024"), outside = file(1, "outside"), full = dir(1, "full");
        file(full, "f");
        long until = volume.seconds() + YEAR;
        retain(dir, until);
        refused(tx -> Namespace.rmdir(tx, 1, n("2024"), volume.now()));
        refused(tx -> Namespace.rename(tx, 1, n("2024"), 1, n("2025"), 0, Creator.ROOT, volume.now()));
        volume.setattr(dir, SetAttr.NONE.mode(0700));

        long sub = dir(dir, "sub"), file = file(sub, ".tmp");
        passes(HOUR / 2);
        volume.write(file, 0, new byte[1]);
        volume.setattr(file, SetAttr.NONE.mtime(Time.ZERO));
        passes(HOUR / 2);
        volume.doing(tx -> Namespace.rename(tx, sub, n(".tmp"), sub, n("final"), 0, Creator.ROOT, volume.now()));
        volume.doing(tx -> Namespace.rename(tx, 1, n("outside"), dir, n("moved"), 0, Creator.ROOT, volume.now()));
        refused(Errno.EXDEV, tx -> Namespace.rename(tx, 1, n("full"), dir, n("full"), 0, Creator.ROOT, volume.now()));
        assertThat(retained(file)).isFalse();
        assertThat(retained(sub)).isTrue();

        passes(HOUR);
        refused(tx -> Namespace.unlink(tx, sub, n("final"), volume.now()));
        refused(tx -> Namespace.unlink(tx, dir, n("moved"), volume.now()));
        refused(tx -> Namespace.rename(tx, dir, n("sub"), 1, n("sub"), 0, Creator.ROOT, volume.now()));
        assertEquals(until, volume.inode(outside).retainedUntil);
        // What is still allowed does not open it again.
        volume.doing(tx -> Namespace.link(tx, file, 1, n("link"), volume.now()));
        volume.doing(tx -> Xattrs.set(tx, outside, n("trusted.a"), n("1"), 0, false, volume.now()));
        refused(tx -> Namespace.unlink(tx, sub, n("final"), volume.now()));
        refused(tx -> Namespace.unlink(tx, dir, n("moved"), volume.now()));

        passes(YEAR);
        volume.doing(tx -> Namespace.unlink(tx, sub, n("final"), volume.now()));
        assertEquals(0, volume.inode(file(sub, "new")).retainedUntil);
        Checker.check(volume);
    }
}
