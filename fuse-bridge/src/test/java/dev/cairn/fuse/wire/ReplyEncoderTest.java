package dev.cairn.fuse.wire;

import static dev.cairn.fuse.wire.FuseProtocol.*;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.MemoryVolume;
import dev.cairn.transaction.Tx;
import java.lang.foreign.Arena;
import org.junit.jupiter.api.Test;

class ReplyEncoderTest {
    @Test
    void struct_sizes_are_those_of_linux_fuse_h() {
        var out = Arena.ofAuto().allocate(1024, 8);
        var volume = new MemoryVolume(256, 1);
        var inode = volume.calling(tx -> Attributes.get(tx, 1));
        var space = volume.calling(Tx::space);
        var encoder = new ReplyEncoder(CachePolicy.exclusive(), _ -> false, _ -> false);
        out.fill((byte) 0x55);
        assertThat(encoder.entry(out, 0, inode, false)).isEqualTo(128);
        assertThat(out.get(U64, 128)).as("nothing behind it").isEqualTo(0x5555555555555555L);
        assertThat(out.get(U32, ENTRY_ATTR + ATTR_MODE) & Inode.S_IFMT).isEqualTo(Inode.S_IFDIR);
        assertThat(encoder.attributesReply(out, 0, inode, false)).isEqualTo(104);
        assertThat(encoder.statxReply(out, 0, inode)).isEqualTo(288);
        assertThat(ReplyEncoder.statfs(out, 0, space)).isEqualTo(80);
        assertThat(ReplyEncoder.dirent(out, 0, 1, 4, 2, new byte[8])).isEqualTo(32);
        assertThat(ReplyEncoder.dirent(out, 0, 1, 4, 2, new byte[9])).isEqualTo(40);
    }
}
