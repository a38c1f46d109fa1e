package dev.cairn.node.cli;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import dev.cairn.proto.AdminReply;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.BlockRange;
import dev.cairn.proto.ChangesPlace;
import dev.cairn.proto.ContentsWait;
import dev.cairn.proto.FailWaits;
import dev.cairn.proto.InoPathReply;
import dev.cairn.proto.InodeIndex;
import dev.cairn.proto.Limits;
import dev.cairn.proto.ListChangesReply;
import dev.cairn.proto.MapExtentsReply;
import dev.cairn.proto.Release;
import dev.cairn.proto.Restore;
import dev.cairn.proto.Space;
import dev.cairn.proto.SpaceReport;
import dev.cairn.proto.StatMoreReply;
import dev.cairn.proto.SumTreeReply;
import dev.cairn.proto.StatVolumeReply;
import dev.cairn.proto.WaitsFailed;
import dev.cairn.proto.WaitsListed;
import dev.cairn.proto.TotalCounts;
import dev.cairn.proto.TotalsRead;
import dev.cairn.proto.WalkInodesReply;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// What the commands that ask a mounted volume print, to the byte.
class VolumeCommandsTest {
    @TempDir
    Path dir;

    private final List<AdminRequest> asked = new ArrayList<>();

    private CommandRun run(AdminChannel port, String... args) {
        return CommandRun.of(dir, Map.of("CAIRN_MOUNT_PATH", dir.toString()), (path, request) -> {
            asked.add(request);
            return port.call(path, request);
        }, args);
    }

    private static AdminReply changes(ListChangesReply.Builder reply, long... seqs) {
        for (long seq : seqs) reply.addRows(ListChangesReply.Row.newBuilder().setSeq(seq).setWhat(ListChangesReply.What.CREATED).setIno(2).setDir(1).setPath(ByteString.copyFromUtf8("a")));
        return AdminReply.newBuilder().setListChanges(reply).build();
    }

    @Test
    void each_line_of_changes_says_where_to_go_on_behind_it() {
        var pages = new ArrayList<>(List.of(changes(ListChangesReply.newBuilder().setMore(ChangesPlace.newBuilder().setHorizon(40)), 8, 8, 12),
                changes(ListChangesReply.newBuilder().setNextSince(40).setNextFrom(41), 30)));
        var run = run((_, _) -> pages.removeFirst(), "changes", "--since", "7");
        assertThat(run.out().lines()).containsExactly(
                "{\"seq\":\"7\",\"what\":\"created\",\"ino\":\"2\",\"dir\":\"1\",\"path\":\"a\"}", "{\"seq\":\"12.7\",\"what\":\"created\",\"ino\":\"2\",\"dir\":\"1\",\"path\":\"a\"}",
                "{\"seq\":\"30.7\",\"what\":\"created\",\"ino\":\"2\",\"dir\":\"1\",\"path\":\"a\"}", "{\"seq\":\"40\",\"what\":\"created\",\"ino\":\"2\",\"dir\":\"1\",\"path\":\"a\"}");
        assertThat(asked.getLast().getListChanges().getAt().getHorizon()).isEqualTo(40);

        run((_, _) -> changes(ListChangesReply.newBuilder()), "changes", "--since", "12.7");
        assertThat(asked.getLast().getListChanges().getSince()).isEqualTo(7);
        assertThat(asked.getLast().getListChanges().getFrom()).isEqualTo(12);
        for (var wrong : List.of("x", "-5", "7.12", "1.2.3", "")) assertThat(run((_, _) -> changes(ListChangesReply.newBuilder()), "changes", "--since", wrong).code()).as(wrong).isEqualTo(2);
    }

    @Test
    void a_reader_from_before_what_is_forgotten_is_told_what_to_do() {
        var run = run((_, _) -> changes(ListChangesReply.newBuilder().setGap(90)), "changes", "--since", "7");
        assertThat(run.code()).isEqualTo(4);
        assertThat(run.err().lines()).hasSize(1);
        assertThat(run.err()).containsPattern("'cairn changes /[^']*' without --since");
    }

    private static AdminReply rows(long firstMajor, int count, boolean more) {
        var walk = WalkInodesReply.newBuilder().setMore(more);
        for (int i = 0; i < count; i++) walk.addRows(WalkInodesReply.Row.newBuilder().setMajor(firstMajor + i).setIno(1024 + i));
        return AdminReply.newBuilder().setWalkInodes(walk).build();
    }

    @Test
    void walk_inodes_prints_the_ancestors_columns() {
        var run = run((_, _) -> rows(7, 2, false), "walk-inodes", "meta_seq", "0", "-1", dir.toString());
        assertThat(run.out()).isEqualTo("""
                #                    major                minor      ino                \s
                0                    7                    0          1024               \s
                1                    8                    0          1025               \s
                """);
        assertThat(run.code()).isZero();
        var walk = asked.getFirst().getWalkInodes();
        assertThat(walk.getIndex()).isEqualTo(InodeIndex.META_SEQ);
        assertThat(List.of(walk.getFirstMajor(), walk.getFirstIno(), walk.getLastMajor(), walk.getLastIno())).containsExactly(0L, 0L, -1L, -1L);
    }

    @Test
    void walk_inodes_repeats_its_header_and_asks_on_from_the_last_row() {
        var pages = new ArrayList<>(List.of(rows(1, 25, true), rows(26, 1, false)));
        var run = run((_, _) -> pages.removeFirst(), "walk-inodes", "data_seq", "1.0.5", "100.0.9");
        assertThat(run.out().lines().filter(line -> line.startsWith("#"))).hasSize(2);
        assertThat(run.out().lines()).hasSize(28);
        var on = asked.get(1).getWalkInodes();
        assertThat(on.getIndex()).isEqualTo(InodeIndex.DATA_SEQ);
        assertThat(List.of(on.getFirstMajor(), on.getFirstIno(), on.getLastMajor(), on.getLastIno())).containsExactly(25L, 1049L, 100L, 9L);
    }

    @Test
    void walk_inodes_in_json_is_an_object_in_each_line() {
        assertThat(run((_, _) -> rows(7, 1, false), "walk-inodes", "--json", "meta_seq", "0", "-1").out())
                .isEqualTo("{\"major\":\"7\",\"ino\":\"1024\",\"index\":0,\"minor\":0}\n");
    }

    @Test
    void walk_inodes_refuses_positions_that_are_none() {
        for (var wrong : new String[] {"x", "1.2.3.4", "1..2", "-2", "1.4294967296", "18446744073709551616"})
            assertThat(run((_, _) -> rows(1, 0, false), "walk-inodes", "meta_seq", wrong, "-1").code()).as(wrong).isEqualTo(2);
        assertThat(run((_, _) -> rows(1, 0, false), "walk-inodes", "size_seq", "0", "-1").err()).contains("size_seq").contains("meta_seq");
        assertThat(asked).isEmpty();
    }

    @Test
    void ino_path_prints_every_path() {
        var replies = new ArrayList<>(List.of(path("a/b", 1), path("c", 2), InoPathReply.getDefaultInstance()));
        var run = run((_, _) -> AdminReply.newBuilder().setInoPath(replies.removeFirst()).build(), "ino-path", "1024");
        assertThat(run.out()).isEqualTo("a/b\nc\n");
        assertThat(asked.get(2).getInoPath().getAfterPos()).isEqualTo(2);
    }

    @Test
    void ino_path_of_nothing_is_an_error() {
        var run = run((_, _) -> AdminReply.newBuilder().setInoPath(InoPathReply.getDefaultInstance()).build(), "ino-path", "9");
        assertThat(run.code()).isEqualTo(1);
        assertThat(run.err()).isEqualTo("cairn ino-path: inode 9 has no path: it does not exist, or was deleted\n");
    }

    private static InoPathReply path(String path, long pos) {
        return InoPathReply.newBuilder().setFound(true).setPath(ByteString.copyFromUtf8(path)).setDir(1).setPos(pos).build();
    }

    private static final AdminReply STAT = AdminReply.newBuilder().setStatMore(StatMoreReply.newBuilder().setIno(1030).setMetaSeq(12)
            .setDataSeq(11).setDataVersion(3).setOnlineBlocks(256).setCrtimeSec(1763812800).setCrtimeNsec(5)
            .setCtimeSec(1763812801).setCtimeNsec(7).setSize(1 << 20)).build();

    @Test
    void totals_are_a_table_of_owners_and_of_numbers() {
        var project = TotalCounts.newBuilder().setKind(TotalCounts.Kind.PROJECT).setId(5).addAllCounts(List.of(3L, 10L, 2L, 1L)).setLimits(Limits.newBuilder().setHardBlocks(4));
        assertThat(run((_, _) -> totals(project), "usage", "--project", "5", dir.toString()).out()).isEqualTo("""
                Owner      Files  Size  Online  Offline
                project 5      3    10    8192     4096
                """);
        var tree = AdminReply.newBuilder().setSumTree(SumTreeReply.newBuilder().setFiles(3).setDirectories(1).setBytes(10).setOnlineBlocks(2)).build();
        assertThat(run((_, _) -> tree, "usage", dir.toString()).out()).endsWith("      3    10    8192        0\n").contains("\n" + dir + " ");
        assertThat(run((_, request) -> totals(request.getGetTotals().getFirst().getKind() == TotalCounts.Kind.PROJECT ? project : null), "quota", "list", "-h", dir.toString()).out())
                .isEqualTo("""
                Owner      Files  Soft  Hard  Size  Soft  Hard
                project 5      3     -     -   12K     -   16K
                """);
        var xattr = TotalCounts.newBuilder().setKind(TotalCounts.Kind.XATTR).setId(1).setSecond(2).setThird(3).addAllCounts(List.of(7L, 100L));
        assertThat(run((_, _) -> totals(xattr), "read-xattr-totals", "-p", dir.toString()).out()).isEqualTo("1.2.3 = 100, 7\n");
        assertThat(run((_, _) -> totals(null), "quota", "set", "--user", "7", dir.toString()).code()).isEqualTo(2);
    }

    @Test
    void a_change_of_a_quota_says_what_holds_and_what_has_gone() {
        var tree = TotalCounts.newBuilder().setKind(TotalCounts.Kind.PROJECT).setId(5).addAllCounts(List.of(3L, 10L, 2L, 1L)).setLimits(Limits.newBuilder().setHardBlocks(256));
        var sent = new ArrayList<Limits>();
        java.util.function.Function<String, String> quota = words -> run((_, request) -> switch (request.getBodyCase()) {
            case SET_LIMITS -> {
                sent.add(request.getSetLimits().getTotal().getLimits());
                yield AdminReply.getDefaultInstance();
            }
            case STAT_MORE -> AdminReply.newBuilder().setStatMore(StatMoreReply.newBuilder().setProject(request.getIno() == 5 ? 5 : 0).setMode(040755)).build();
            case INO_PATH -> AdminReply.newBuilder().setInoPath(InoPathReply.newBuilder().setFound(true).setPath(ByteString.copyFromUtf8("a/alpha"))).build();
            default -> totals(request.getGetTotals().getFirst().getKind() == TotalCounts.Kind.PROJECT ? tree : null);
        }, ("quota " + words + " " + dir).split(" ")).out();
        assertThat(quota.apply("set --project 5 --files 9")).startsWith("limits     of project 5: --files 9\nremoved    --size 1M;");
        assertThat(quota.apply("change --project 5 --files 9")).isEqualTo("limits     of project 5: --size 1M --files 9\n");
        assertThat(quota.apply("change --project 5 --size 0")).isEqualTo("limits     of project 5: none\nremoved    --size 1M\n");
        assertThat(quota.apply("set --project 5 --size 0")).contains("--size 4K", "leave the option out");
        assertThat(sent).containsExactly(Limits.newBuilder().setHardFiles(9).build(), Limits.newBuilder().setHardFiles(9).setHardBlocks(256).build(),
                Limits.getDefaultInstance(), Limits.newBuilder().setHardBlocks(1).build());
        assertThat(quota.apply("list")).endsWith("1048576  /a/alpha\n");
        assertThat(quota.apply("list --json")).contains("\"path\":\"/a/alpha\"");
    }

    private static AdminReply totals(TotalCounts.Builder total) {
        return AdminReply.newBuilder().setTotalsRead(total == null ? TotalsRead.newBuilder() : TotalsRead.newBuilder().addTotals(total)).build();
    }

    @Test
    void stat_prints_a_field_in_each_line() {
        assertThat(run((_, _) -> STAT, "stat", dir.toString()).out()).isEqualTo("""
                ino               1030
                meta_seq          12
                data_seq          11
                data_version      3
                online_blocks     256
                offline_blocks    0
                crtime_sec        1763812800
                crtime_nsec       5
                project           0
                ctime_sec         1763812801
                ctime_nsec        7
                size              1048576
                atime_sec         0
                retained_until    0
                retained          0
                crtime            1763812800.000000005
                """);
        assertThat(run((_, _) -> STAT, "stat", "-s", "data_version", dir.toString()).out()).isEqualTo("3\n");
        assertThat(run((_, _) -> STAT, "stat", "-s", "colour", dir.toString()).code()).isEqualTo(2);
        assertThat(run((_, _) -> STAT, "stat", "--json", dir.toString()).out()).contains("\"meta_seq\": \"12\"");
    }

    @Test
    void fiemap_prints_a_line_for_each_extent_and_asks_on_from_the_last() {
        var pages = new ArrayList<>(List.of(
                MapExtentsReply.newBuilder().setMore(true).addRows(MapExtentsReply.Row.newBuilder().setPhysical(1000).setCount(256)),
                MapExtentsReply.newBuilder().addRows(MapExtentsReply.Row.newBuilder().setLogical(300).setPhysical(64).setCount(5).setUnwritten(true))));
        var run = run((_, _) -> AdminReply.newBuilder().setMapExtents(pages.removeFirst()).build(), "fiemap", dir.toString());
        assertThat(run.out()).isEqualTo("""
                #               logical         physical        count  flags
                0                     0             1000          256  -
                1                   300               64            5  UL
                """);
        assertThat(asked.get(1).getMapExtents().getFirstBlock()).isEqualTo(256);
        assertThat(run((_, _) -> AdminReply.newBuilder().setMapExtents(MapExtentsReply.newBuilder()
                .addRows(MapExtentsReply.Row.newBuilder().setOffline(true).setCount(7).setDataVersion(3))).build(), "fiemap", "--json", dir.toString()).out())
                .isEqualTo("{\"logical\":0,\"physical\":0,\"count\":7,\"unwritten\":false,\"offline\":true,\"data_version\":\"3\",\"index\":0,\"flags\":\"OL\"}\n");
    }

    @Test
    void an_archive_releases_whole_files_and_restores_what_its_catalogue_has() throws IOException {
        var file = Files.write(dir.resolve("file"), new byte[5000]);
        AdminChannel done = (_, _) -> AdminReply.getDefaultInstance();
        assertThat(run(done, "release", "-V", "7", file.toString()).code()).isZero();
        assertThat(run(done, "release", "-V", "7", "-o", "4K", "-l", "8M", file.toString()).code()).isZero();
        assertThat(asked).extracting(AdminRequest::getRelease).containsExactly(
                Release.newBuilder().setLength(8192).setDataVersion(7).build(),
                Release.newBuilder().setOffset(4096).setLength(8 << 20).setDataVersion(7).build());
        assertThat(run(done, "release", file.toString()).code()).as("without a version").isEqualTo(2);
        var stale = run((_, _) -> AdminReply.newBuilder().setErrno(116).setWhy("ESTALE").build(), "release", "-V", "7", file.toString());
        assertThat(stale.err()).startsWith("cairn release: " + file + ": the contents have another data_version");
        asked.clear();
        run(done, "setattr", "-V", "7", "-s", "1G", "-o", "-t", "12.5", "-r", "-3", file.toString());
        run(done, "set-attr-x", "-v", "7", "-c", "12.000000001", "-p", "9", file.toString());
        assertThat(asked).extracting(AdminRequest::getRestore).containsExactly(
                Restore.newBuilder().setDataVersion(7).setSize(1 << 30).setOffline(true).setCtimeSec(12).setCtimeNsec(500_000_000).setCrtimeSec(-3).build(),
                Restore.newBuilder().setDataVersion(7).setCtimeSec(12).setCtimeNsec(1).setProject(9).build());
        assertThat(run(done, "setattr", "-t", "noon", file.toString()).code()).isEqualTo(2);
    }

    @Test
    void get_attr_x_prints_one_value_alone() {
        assertThat(run((_, _) -> STAT, "get-attr-x", "-c", dir.toString()).out()).isEqualTo("1763812801.000000007\n");
        assertThat(run((_, _) -> STAT, "get-attr-x", "-v", "-n", dir.toString()).out()).isEqualTo("data_version: 3\nonline_blocks: 256\n");
    }

    @Test
    void data_waiting_lists_who_waits_and_the_most_urgent_first() {
        var waits = List.of(waiting(5, 10, 0, "tar"), waiting(6, 0, -5, "cat"));
        var pages = new ArrayList<>(List.of(WaitsListed.newBuilder().addAllWaits(waits), WaitsListed.newBuilder()));
        assertThat(run((_, _) -> AdminReply.newBuilder().setWaitsListed(pages.removeFirst()).build(), "data-waiting").out()).isEqualTo("""
                ino 6 iblock 0 ops read blocks 32 version 3 seconds 12 nice -5 pid 77 program cat node host-1
                ino 5 iblock 10 ops read blocks 32 version 3 seconds 12 nice 0 pid 77 program tar node host-1
                """);
        assertThat(asked.get(1).getListWaits().getAfter()).isEqualTo(6);
        asked.clear();
        var failed = run((_, _) -> AdminReply.newBuilder().setWaitsFailed(WaitsFailed.newBuilder().setCount(2)).build(),
                "data-wait-err", "-I", "5", "-V", "3", "-F", "4K", "-C", "5000", "-O", "read", "-E", "-5");
        assertThat(failed.out()).isEqualTo("data_wait_err found 2 waiters.\n");
        assertThat(asked.getFirst().getFailWaits()).isEqualTo(FailWaits.newBuilder().setDataVersion(3).setErrno(5).setWrite(false)
                .setRange(BlockRange.newBuilder().setIno(5).setFirst(1).setCount(2)).build());
    }

    private static ContentsWait waiting(long ino, long block, int nice, String program) {
        return ContentsWait.newBuilder().setNr(ino).setRange(BlockRange.newBuilder().setIno(ino).setFirst(block).setCount(32)).setDataVersion(3)
                .setNode("host-1").setPid(77).setProgram(program).setNice(nice).setWaitedMillis(12_900).build();
    }

    @Test
    void df_has_a_row_for_metadata_and_one_for_data() {
        var reply = AdminReply.newBuilder().setStatVolume(StatVolumeReply.newBuilder().setFsid(10).setSpace(SpaceReport.newBuilder()
                .setMetadata(Space.newBuilder().setBlockBytes(65536).setTotal(1024).setUsed(10).setFree(918).setReserved(96))
                .setData(Space.newBuilder().setBlockBytes(4096).setTotal(1000000).setUsed(0).setFree(1000000)))).build();
        assertThat(run((_, _) -> reply, "df", dir.toString()).out()).isEqualTo("""
                Type      Size    Total  Used     Free  Use%  Reserved  Held
                MetaData  64KB     1024    10      918   11%        96     0
                Data       4KB  1000000     0  1000000    0%         0     0
                """);
        assertThat(run((_, _) -> reply, "df", "-h", "-p", dir.toString()).out()).isEqualTo("""
                Type      Size  Total  Used   Free  Use%  Reserved  Held
                MetaData  64KB    64M  640K  57.4M   11%        6M    0B
                Data       4KB   3.8G    0B   3.8G    0%        0B    0B
                """);
        assertThat(run((_, _) -> reply, "df", "--json").out()).contains("\"metadata\": {").contains("\"reserved\": 96");
        assertThat(run((_, _) -> reply, "df", "-p", "/a", "/b").err()).contains("given twice");
        assertThat(CommandRun.onTerminal(dir, (_, _) -> reply, "df"))
                .endsWith("Size is the size of one block, and the other columns count blocks. Use% includes Reserved and Held.\n");
    }

    @Test
    void only_a_person_is_told_the_units_of_the_list_of_snapshots() {
        var reply = AdminReply.newBuilder();
        reply.getSnapshotsBuilder().addSnapshotsBuilder().setNr(1).setName("monday").setUniqueDataBlocks(3);
        AdminChannel volume = (_, request) -> request.hasGetSnapshots() && request.getGetSnapshots().getAfterNr() == 0 ? reply.build()
                : AdminReply.newBuilder().setStatVolume(StatVolumeReply.newBuilder().setFormat(4)).build();
        assertThat(run(volume, "snapshot", "list").out()).hasLineCount(2);
        assertThat(CommandRun.onTerminal(dir, volume, "snapshot", "list")).contains("monday", "in blocks of 4K and of 64K");
        assertThat(CommandRun.onTerminal(dir, volume, "snapshot", "list", "-h")).contains("12K").doesNotContain("blocks");
    }

    @Test
    void what_the_volume_refuses_is_said_in_one_line() {
        assertThat(run((_, _) -> AdminReply.newBuilder().setErrno(1).build(), "ino-path", "7").err())
                .isEqualTo("cairn ino-path: " + dir + ": not permitted, this needs root (CAP_SYS_ADMIN)\n");
        assertThat(run((_, _) -> { throw new IOException("no way"); }, "df").err()).contains("not on a mounted Cairn volume (no way)");
        assertThat(run((_, _) -> STAT, "stat", dir.resolve("none").toString()).err()).isEqualTo("cairn stat: " + dir.resolve("none") + ": no such file or directory\n");
    }
}
