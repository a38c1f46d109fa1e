package dev.cairn.filesystem;

import static dev.cairn.filesystem.CallsTest.n;
import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.filesystem.data.Allocation;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.filesystem.values.Flags;
import dev.cairn.filesystem.values.SetAttr;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.function.LongConsumer;
import org.junit.jupiter.api.Test;

/// The xattrs of Samba and versitygw follow a file's state.
class GatewayXattrsTest {
    private static final int BLOCK = 4096;
    private static final String CHECKSUMS = "{\"Algorithm\":\"CRC32\",\"Type\":\"FULL_OBJECT\",\"CRC32\":\"2PSZlA==\"}";
    /// The text form, and versions 1, 3, 4 and 5 as Samba 4.17 encodes them. The offline bit is in the place of the question mark.
    private static final List<String> DOS_RECORDS = List.of(
            "3078323?30323000",
            "30783232000001000100000022?00000000000000000000000000000000000000000000088776655443322110000000000000000",
            "30783200030003001100000002?00000000000000000000000000000000000000000000088776655443322110000000000000000",
            "3078323232000300030000001100000022?20000000000000000000000000000000000000000000088776655443322110000000000000000",
            "00000400040000001100000022?0000000000000000000008877665544332211",
            "00000500050000001100000022?000008877665544332211");

    private final MemoryVolume volume = new MemoryVolume(1000, 1);
    private int files;

    private long object(String checksums) {
        byte[] name = n("f" + files++);
        long ino = volume.calling(tx -> Namespace.create(tx, 1, name, 0644, Creator.ROOT, volume.now())).ino;
        volume.write(ino, 0, new byte[2 * BLOCK]);
        Map.of("checksums", checksums, "etag", "\"1-2\"", "mp-metadata", "p".repeat(40_000), "X-Amz-Tagging", "{}")
                .forEach((key, value) -> volume.doing(tx -> Xattrs.set(tx, ino, n("user." + key), n(value), 0, false, volume.now())));
        return ino;
    }

    private String[] names(long ino) {
        return new String(volume.calling(tx -> Xattrs.list(tx, ino, false)), US_ASCII).split("\0");
    }

    @Test
    void new_contents_take_an_objects_checksums_and_leave_other_xattrs() {
        int punch = Flags.FALLOC_PUNCH_HOLE | Flags.FALLOC_KEEP_SIZE;
        List<LongConsumer> changes = List.of(
                ino -> volume.write(ino, 1, n("x")),
                ino -> volume.write(ino, 2 * BLOCK, n("x")),
                ino -> volume.doing(tx -> Attributes.set(tx, ino, SetAttr.NONE.size(0), volume.now())),
                ino -> volume.doing(tx -> Attributes.set(tx, ino, SetAttr.NONE.size(3 * BLOCK), volume.now())),
                ino -> volume.doing(tx -> Allocation.fallocate(tx, ino, punch, 0, BLOCK, volume.now(), null)));
        for (LongConsumer change : changes) {
            long object = object(CHECKSUMS);
            change.accept(object);
            assertThat(names(object)).containsExactly("user.X-Amz-Tagging");
            assertThat(volume.inode(object).xattrs).isEqualTo(1);
            long foreign = object("md5:00");
            change.accept(foreign);
            assertThat(names(foreign)).hasSize(4);
        }
    }

    @Test
    void new_contents_take_only_rclones_members_out_of_the_metadata() {
        Map.of("{'md5chksum':'a/+=','mtime':'1.5'}", "{}",
                "{'a':',}','Md5chksum':'x'}", "{'a':',}'}",
                "{'md5chksum':'x','my-mtime':'1','z':'mtime'}", "{'my-mtime':'1','z':'mtime'}").forEach((before, after) -> {
                    long ino = object(CHECKSUMS);
                    volume.doing(tx -> Xattrs.set(tx, ino, n("user.metadata"), n(before.replace('\'', '"')), 0, false, volume.now()));
                    volume.write(ino, 1, n("x"));
                    byte[] left = volume.calling(tx -> Xattrs.get(tx, ino, n("user.metadata")));
                    assertThat(left).asString(US_ASCII).isEqualTo(after.replace('\'', '"'));
                });
    }

    @Test
    void a_release_and_a_new_owner_keep_the_checksums() {
        long ino = object(CHECKSUMS);
        volume.release(ino, volume.inode(ino).dataVersion, 0, 2 * BLOCK);
        volume.doing(tx -> Attributes.set(tx, ino, SetAttr.NONE.uid(5), volume.now()));
        assertThat(names(ino)).hasSize(4);
    }

    @Test
    void only_the_offline_bit_of_a_dos_record_changes() {
        for (String record : DOS_RECORDS) {
            byte[] online = HexFormat.of().parseHex(record.replace('?', '0'));
            byte[] offline = HexFormat.of().parseHex(record.replace('?', '1'));
            for (byte[] stored : List.of(online, offline)) {
                assertThat(DosAttributes.withOffline(stored, true)).isEqualTo(offline);
                assertThat(DosAttributes.withOffline(stored, false)).isEqualTo(online);
            }
        }
    }

    @Test
    void a_short_or_unknown_dos_record_stays_as_it_is() {
        byte[] record = HexFormat.of().parseHex("00000500050000001100000022000000");
        for (int length = 0; length < record.length; length++) {
            assertThat(DosAttributes.withOffline(Arrays.copyOf(record, length), true)).isEqualTo(Arrays.copyOf(record, length));
        }
        record[2] = 6;
        assertThat(DosAttributes.withOffline(record, true)).isEqualTo(record);
        assertThat(DosAttributes.withOffline(n("not a record of Samba"), true)).isEqualTo(n("not a record of Samba"));
    }
}
