package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.block.Extent;
import dev.cairn.fuse.admin.AdminIoctl;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.MapExtents;
import dev.cairn.proto.StatMore;
import dev.cairn.tier.SteppedAgent;
import dev.cairn.tier.store.Stores;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/// An agent and an S3 server, on a volume that two machines have mounted. Readers are processes of their own.
@Timeout(300)
class TierTest extends OnTwoMounts {
    private final Map<String, byte[]> files = new TreeMap<>();
    private S3Server server;
    private TestTier tier;

    @BeforeEach
    void makeTier() throws Exception {
        server = new S3Server(directory.resolve("server"));
        tier = TestTier.make(a, server);
    }

    @AfterEach
    void stopServer() throws Exception {
        if (server != null) server.close();
    }

    private void write(String name, int size) throws IOException {
        var bytes = new byte[size];
        new SplittableRandom(name.hashCode() + size).nextBytes(bytes);
        files.put(name, bytes);
        Files.createDirectories(a.resolve(name).getParent());
        Files.write(a.resolve(name), bytes);
    }

    private Thread agent() {
        return Thread.ofPlatform().start(() -> {
            try {
                tier.agentRuns(false);
            } catch (IOException | InterruptedException ended) {
                // With the mount.
            }
        });
    }

    private long online() throws IOException {
        long blocks = 0;
        for (var name : files.keySet())
            blocks += AdminIoctl.call(a.resolve(name), AdminRequest.newBuilder().setStatMore(StatMore.getDefaultInstance()).build()).getStatMore().getOnlineBlocks();
        return blocks;
    }

    /// With contents of files.
    private long objects() throws IOException {
        long count = 0;
        for (var kind : List.of("packs", "files")) {
            var dir = server.file("volume/" + kind);
            if (!Files.exists(dir)) continue;
            try (var found = Files.walk(dir)) {
                count += found.filter(Files::isRegularFile).count();
            }
        }
        return count;
    }

    /// By another process, through the other mount.
    private void everythingIsReadBack() throws Exception {
        var copy = directory.resolve("copy");
        var cp = new ProcessBuilder("cp", "-r", b.toString(), copy.toString()).inheritIO().start();
        assertThat(cp.waitFor(100, TimeUnit.SECONDS)).isTrue();
        for (var file : files.entrySet()) assertThat(Files.readAllBytes(copy.resolve(file.getKey()))).as(file.getKey()).isEqualTo(file.getValue());
    }

    @Test
    void files_are_copied_released_and_read_back() throws Exception {
        for (int i = 0; i < 100; i++) write("small/" + i, 10 * i + 1);
        write("large", 20 << 20);
        write("part", 3_000_000);
        tier.agentRuns(true);
        assertThat(online()).as("released only when the policy says so").isPositive();
        try (var packs = Files.list(server.file("volume/packs"))) {
            assertThat(packs).as("small ones are together").hasSizeBetween(1, 4);
        }
        tier.policy("release.after = 0s");
        tier.agentRuns(true);
        assertThat(online()).isZero();
        everythingIsReadBack();
    }

    /// Each by itself would take as long as the object store needs to answer.
    @Test
    void who_reads_two_small_files_gets_those_behind_them() throws Exception {
        for (int i = 0; i < 40; i++) write("small/" + (10 + i), 700 * i + 1);
        // One agent has to get both waits. One that has run in this JVM would go on taking them, so this one serves no readers.
        try (var store = Stores.open(tier.dir().policy().bucket()); var archiver = new SteppedAgent(a, "cold", store)) {
            archiver.copy();
            archiver.release();
        }
        assertThat(online()).isZero();
        assertThat(objects()).as("packs").isOne();
        agent();
        for (int i = 0; i < 2; i++) Files.readAllBytes(a.resolve("small/" + (10 + i)));
        Awaitility.await().atMost(100, TimeUnit.SECONDS).until(() -> online() == files.values().stream().mapToLong(bytes -> Math.ceilDiv(bytes.length, 4096)).sum());
        // Another file's contents followed its own.
        try (var file = new RandomAccessFile(a.resolve("small/20").toFile(), "rw")) {
            file.setLength(12_000);
        }
        files.put("small/20", Arrays.copyOf(files.get("small/20"), 12_000));
        everythingIsReadBack();
    }

    @Test
    void what_is_left_of_a_pack_moves_and_its_space_comes_back() throws Exception {
        for (int i = 0; i < 40; i++) write("small/" + i, 100_000 + i);
        tier.agentRuns(true);
        var old = server.file("volume/packs").toFile().list();
        for (int i = 0; i < 40; i++) if (i % 10 != 0) write("small/" + i, 200_000 + i);
        tier.agentRuns(true);
        assertThat(server.file("volume/packs").toFile().list()).doesNotContain(old).isNotEmpty();
        tier.policy("release.after = 0s");
        tier.agentRuns(true);
        assertThat(online()).isZero();
        everythingIsReadBack();
    }

    /// As when a volume has forgotten deleted files because its metadata was low.
    @Test
    void what_no_file_refers_to_goes_from_the_bucket() throws Exception {
        write("file", 1000);
        tier.agentRuns(true);
        var pack = server.file("volume/packs").toFile().listFiles()[0].toPath();
        var nobodys = pack.resolveSibling(System.currentTimeMillis() / 1000 + 1000 + ".0");
        TestVolume.shell("cp -a '%s' '%s' && touch -d '2 days ago' '%s' '%s'".formatted(pack, nobodys, pack, nobodys)).orFail();
        var agent = agent();
        Awaitility.await().atMost(100, TimeUnit.SECONDS).until(() -> !Files.exists(nobodys));
        assertThat(pack).exists();
        assertThat(agent.isAlive()).isTrue();
    }

    /// Whatever an agent was doing, another one does it again.
    @Test
    void agents_share_the_work_and_are_killed_at_any_moment() throws Exception {
        for (int round = 0; round < (Boolean.getBoolean("cairn.long") ? 4 : 1); round++) {
            for (int i = 0; i < 50; i++) write("small/" + i, 1000 * i + round + 1);
            for (int i = 0; i < 3; i++) write("large/" + i, (3 << 20) + round);
            long before = objects();
            var agents = new ArrayList<Process>();
            for (var mount : List.of(a, b))
                agents.add(new ProcessBuilder(TestVolume.launcher(), "tier", "run", "cold", mount.toString()).inheritIO().start());
            // The server renames its temporary files while they are counted.
            Awaitility.await().atMost(100, TimeUnit.SECONDS).ignoreException(UncheckedIOException.class).until(() -> objects() > before);
            for (var agent : agents) agent.destroyForcibly().waitFor();
        }
        tier.policy("release.after = 0s");
        Awaitility.await().atMost(100, TimeUnit.SECONDS).until(() -> {
            tier.agentRuns(true);
            return online() == 0;
        });
        everythingIsReadBack();
    }

    @Test
    void a_file_that_cannot_be_read_does_not_hold_up_the_others() throws Exception {
        for (int i = 0; i < 3; i++) write("small/" + i, 1000);
        // Written on the other side, so that the agent's kernel does not have it.
        var damaged = Files.write(b.resolve("damaged"), new byte[1000]);
        var extent = AdminIoctl.call(damaged, AdminRequest.newBuilder().setMapExtents(MapExtents.getDefaultInstance()).build()).getMapExtents().getRows(0);
        mounts.volume.data.failReads(new Extent(extent.getPhysical(), 1));
        assertThatThrownBy(() -> tier.agentRuns(true)).hasMessageContainingAll("not all files were copied", "damaged");
        assertThat(cairn(b, "tier", "status").out()).contains("copied     3 files, ").contains("; 1 batch of changed files to come");
    }

    private List<String> deleted() {
        return cairn(b, "undelete", "--list").orFail().out().lines().toList();
    }

    @Test
    void a_deleted_tree_comes_back_until_its_time_is_over() throws Exception {
        for (int i = 0; i < 20; i++) write("tree/small/" + i, 1000 * i + 1);
        write("tree/large", 10 << 20);
        tier.agentRuns(true);
        TestVolume.shell("rm -r '" + a.resolve("tree") + "'").orFail();
        Awaitility.await().until(() -> deleted().size() == files.size());
        tier.agentRuns(true);
        assertThat(deleted()).hasSize(files.size()).allMatch(line -> line.matches("\\S+ \\S+  until \\S+ \\S+ +[0-9]+ /.*"));
        cairn(b, "undelete", "-r", "tree").orFail();
        everythingIsReadBack();

        tier.policy("deleted.keep = 0s");
        tier.confirm();
        TestVolume.shell("rm -r '" + a.resolve("tree") + "'").orFail();
        Awaitility.await().until(() -> !deleted().isEmpty());
        Awaitility.await().untilAsserted(() -> {
            tier.agentRuns(true);
            assertThat(deleted()).isEmpty();
            assertThat(objects()).isZero();
        });
    }
}
