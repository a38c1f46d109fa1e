package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import dev.cairn.fuse.admin.AdminIoctl;
import dev.cairn.proto.AdminReply;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.GetTotals;
import dev.cairn.proto.Limits;
import dev.cairn.proto.SearchXattrs;
import dev.cairn.proto.SetLimits;
import dev.cairn.proto.SetProject;
import dev.cairn.proto.TotalCounts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/// What is written through one mount is counted, limited and found through the other.
@Timeout(120)
class UsageTest extends OnTwoMounts {
    private static final int MIB = 1 << 20;

    @BeforeEach
    void makeProject() throws Exception {
        Files.createDirectory(a.resolve("tree"));
        ask(a.resolve("tree"), AdminRequest.newBuilder().setSetProject(SetProject.newBuilder().setProject(5)));
    }

    private static AdminReply ask(Path at, AdminRequest.Builder request) throws IOException {
        var reply = AdminIoctl.call(at, request.build());
        assertThat(reply.getWhy()).isEmpty();
        return reply;
    }

    private static List<Long> project(Path mount) throws IOException {
        var five = TotalCounts.newBuilder().setKind(TotalCounts.Kind.PROJECT).setId(5);
        return ask(mount, AdminRequest.newBuilder().setGetTotals(GetTotals.newBuilder().setFirst(five).setLast(five))).getTotalsRead().getTotals(0).getCountsList();
    }

    @Test
    void usage_agrees_with_du_on_both_sides() throws IOException {
        Files.write(a.resolve("tree/one"), new byte[3 * MIB]);
        Files.write(b.resolve("tree/two"), new byte[5000]);
        Files.createDirectory(b.resolve("tree/below"));
        Files.write(a.resolve("tree/below/three"), new byte[1]);
        Files.delete(b.resolve("tree/one"));
        long blocks = Long.parseLong(TestVolume.shell("du -s --block-size=4096 '" + a.resolve("tree") + "'").orFail().out().split("\\s")[0]);
        assertThat(blocks).isEqualTo(3);
        for (var mount : List.of(a, b)) assertThat(project(mount)).containsExactly(4L, 5001L, blocks, 0L);
    }

    @Test
    void a_limit_holds_on_both_sides_and_deleting_makes_room() throws IOException {
        var limited = TotalCounts.newBuilder().setKind(TotalCounts.Kind.PROJECT).setId(5).setLimits(Limits.newBuilder().setHardBlocks(1024));
        ask(a, AdminRequest.newBuilder().setSetLimits(SetLimits.newBuilder().setTotal(limited)));
        Files.write(a.resolve("tree/one"), new byte[3 * MIB]);
        // The other machine hears of the limit when it renews its lease.
        Scratch.await(Duration.ofSeconds(20), "the limit is known", () -> {
            try {
                Files.write(b.resolve("tree/two"), new byte[2 * MIB]);
                return false;
            } catch (IOException e) {
                return e.getMessage().contains("quota");
            } finally {
                Files.delete(b.resolve("tree/two"));
            }
        });
        assertThatThrownBy(() -> Files.write(a.resolve("tree/two"), new byte[2 * MIB])).hasMessageContaining("quota");
        Files.delete(b.resolve("tree/one"));
        Files.delete(b.resolve("tree/two"));
        Files.write(b.resolve("tree/two"), new byte[2 * MIB]);
        assertThat(project(a).get(2)).isEqualTo(512);
    }

    @Test
    void a_tagged_file_is_found_from_the_other_side() throws IOException {
        Files.write(a.resolve("file"), new byte[1]);
        TestVolume.shell("python3 -c \"import os; os.setxattr('" + a.resolve("file") + "', 'cairn.hide.srch.it', b'x')\"").orFail();
        var search = SearchXattrs.newBuilder().setName(ByteString.copyFromUtf8("cairn.hide.srch.it"));
        long ino = (Long) Files.getAttribute(b.resolve("file"), "unix:ino");
        assertThat(ask(b, AdminRequest.newBuilder().setSearchXattrs(search)).getSearchXattrs().getInosList()).containsExactly(ino);
        Files.delete(b.resolve("file"));
        Scratch.await(Duration.ofSeconds(20), "it is gone", () -> ask(a, AdminRequest.newBuilder().setSearchXattrs(search)).getSearchXattrs().getInosCount() == 0);
    }
}
