package dev.cairn.filesystem;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.DeviceException;
import dev.cairn.filesystem.data.DataIo;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.Preallocation;
import dev.cairn.filesystem.data.Writes;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.filesystem.values.SetAttr;
import dev.cairn.filesystem.values.Time;
import java.lang.foreign.Arena;
import org.junit.jupiter.api.Test;

/// Which writes may keep a file's mtime.
class CoarseMtimeTest {
    private static final int BLOCK = 4096;
    private static final Time TICK = new Time(100, 0);
    private static final Time CREATED = new Time(100, 1000);
    private static final Time WRITTEN = new Time(100, 9000);

    private final MemoryVolume volume = new MemoryVolume(64, 1);
    private final long file = volume.calling(tx -> Namespace.create(tx, Inode.ROOT_INO, new byte[] {'f'}, 0644, Creator.ROOT, CREATED)).ino;

    @Test
    void appends_in_the_tick_of_the_creation_move_only_ctime() throws DeviceException {
        assertThat(mtimeAfterWrite(0, TICK)).isEqualTo(CREATED);
        assertThat(volume.inode(file).ctimeNsec).isEqualTo(WRITTEN.nsec());
        assertThat(mtimeAfterWrite(BLOCK, TICK)).isEqualTo(CREATED);
    }

    @Test
    void an_append_in_a_later_tick_moves_mtime() throws DeviceException {
        assertThat(mtimeAfterWrite(0, CREATED.next())).isEqualTo(WRITTEN);
    }

    @Test
    void an_overwrite_moves_mtime() throws DeviceException {
        mtimeAfterWrite(0, TICK);
        assertThat(mtimeAfterWrite(0, TICK)).isEqualTo(WRITTEN);
    }

    @Test
    void an_mtime_that_another_mount_may_have_seen_moves() throws DeviceException {
        volume.commit();
        assertThat(mtimeAfterWrite(0, TICK)).isEqualTo(WRITTEN);
    }

    @Test
    void an_mtime_that_was_set_to_the_future_moves() throws DeviceException {
        volume.setattr(file, SetAttr.NONE.mtime(new Time(999, 0)));
        assertThat(mtimeAfterWrite(0, TICK)).isEqualTo(WRITTEN);
    }

    private Time mtimeAfterWrite(long offset, Time coarseNow) throws DeviceException {
        var plan = new DataPlan();
        volume.doing(tx -> Writes.plan(tx, file, offset, BLOCK, plan, Preallocation.DEFAULT));
        DataIo.write(plan, Arena.ofAuto().allocate(BLOCK));
        plan.allowCoarseMtime(coarseNow);
        volume.doing(tx -> Writes.finish(tx, plan, WRITTEN, null));
        plan.release();
        var inode = volume.inode(file);
        return new Time(inode.mtimeSec, inode.mtimeNsec);
    }
}
