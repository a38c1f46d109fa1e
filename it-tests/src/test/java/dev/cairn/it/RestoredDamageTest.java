package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.filesystem.values.Sizes;
import dev.cairn.fuse.admin.AdminIoctl;
import dev.cairn.maintenance.scrub.Scrubber;
import dev.cairn.maintenance.scrub.SteppedScrub;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.Damage;
import dev.cairn.proto.MapExtents;
import dev.cairn.proto.ScrubFindings;
import dev.cairn.proto.ScrubReport;
import dev.cairn.text.Json;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.nio.file.Files;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/// Bad blocks that change their owner. Machine `a` restores and moves blocks, and machine `b` scrubs and checks.
class RestoredDamageTest extends OnTwoMounts {
    private static final int BAD_BLOCK = 100;
    private static final long BAD_OFFSET = (long) BAD_BLOCK * Sizes.BLOCK_BYTES;

    private long address;

    @BeforeEach
    void write() throws IOException {
        shell("mkdir dir; head -c 1M /dev/urandom >../original; touch early; cp ../original dir/file; sync dir/file");
        locateBlock();
    }

    private void locateBlock() throws IOException {
        var map = AdminRequest.newBuilder().setMapExtents(MapExtents.newBuilder().setFirstBlock(BAD_BLOCK)).build();
        var extent = AdminIoctl.call(a.resolve("dir/file"), map).getMapExtents().getRows(0);
        address = extent.getPhysical() + BAD_BLOCK - extent.getLogical();
    }

    private String shell(String script) {
        return TestVolume.run(Duration.ofMinutes(1), Map.of(), "env", "-C", a.toString(), "bash", "-euc", script).orFail().out();
    }

    private TestVolume.Ran run(String words) {
        return cairn(a, words.split(" "));
    }

    private void rot() throws IOException {
        mounts.volume.data.write(address * Sizes.BLOCK_BYTES, Arena.ofAuto().allocate(Sizes.BLOCK_BYTES));
    }

    private void leaveToSnapshot() {
        run("snapshot create monday").orFail();
        shell("rm dir/file; sync .");
        Scratch.eventually(() -> assertThat(run("snapshot restore --dry-run monday dir").orFail().out()).contains("copy 0B"));
    }

    private void copyToTier() throws IOException {
        run("tier add cold %s %s".formatted(directory.resolve("store"), a)).orFail();
        shell("echo 'copy.after = 0 seconds' >>.cairn/tiers/cold/policy.conf");
        Scratch.eventually(() -> {
            TestVolume.cairn("tier", "run", "--once", "cold", a.toString()).orFail();
            assertThat(run("list-hidden-xattrs dir/file").out()).contains("copy.cold");
        });
    }

    /// This server has no ticks, so `b` hears of commits only when it needs a lock.
    private Scrubber open() {
        shell("ls -lR ../b");
        return open(mounts.b, "b");
    }

    private Scrubber open(TwoMounts.Side side, String node) {
        return Scrubber.open(side.client, () -> false, directory.resolve(node + ".json"), new SimpleMeterRegistry(), node,
                _ -> new CompletableFuture<>());
    }

    private static void finish(Scrubber scrubber) {
        scrubber.start(0, false);
        Scratch.eventually(() -> assertThat(Scrubber.isComplete(scrubber.status())).isTrue());
    }

    private void scrubAndRecord(Scrubber scrubber) {
        finish(scrubber);
        Scratch.eventually(() -> assertThat(ScrubFindings.parseFrom(HexFormat.of().parseHex(
                shell("getfattr --only-values -n cairn.hide.findings.b . | od -An -v -tx1 | tr -d ' \n'"))).getBlocksList()).isNotEmpty());
    }

    private static List<String> damaged(Scrubber scrubber) {
        return scrubber.status().getDamageList().stream().filter(one -> one.getRepairedFrom().isEmpty()).map(Damage::getPath).toList();
    }

    private static void awaitWithoutGap(Scrubber scrubber, String... paths) {
        Scratch.await(Duration.ofMinutes(1), "the damage of " + List.of(paths), () -> {
            assertThat(scrubber.trouble()).isPresent();
            return damaged(scrubber).equals(List.of(paths));
        });
    }

    /// Version 0.9 reads no record, and sets no note.
    private void restoreAsOlderNode() {
        shell("setfattr -n cairn.hide.findings.b .");
        run("snapshot restore --no-snapshot monday dir").orFail();
        shell("setfattr -x cairn.hide.srch.unchecked dir/file");
    }

    @Test
    void a_restore_names_the_file_whose_block_another_machine_knows_to_be_bad() throws IOException {
        leaveToSnapshot();
        rot();
        try (var scrubber = open()) {
            scrubAndRecord(scrubber);
        }
        assertThat(run("snapshot restore --dry-run monday dir").err()).contains("dir/file", "the snapshot's version is damaged");
        assertRestoreRefuses();

        // The record names the block under another owner.
        record(ScrubFindings.newBuilder().addBlocks(ScrubFindings.Block.newBuilder().setIno(1).setBlock(address)));
        assertThat(run("snapshot restore --dry-run monday dir").out()).contains("copy 4K, take back 1020K");
        assertRestoreRefuses();

        var ofOlderNode = ScrubFindings.newBuilder().addBlocks(ScrubFindings.Block.newBuilder().setOffset(BAD_OFFSET)
                .setIno(Json.read(Files.readString(directory.resolve("b.json")), ScrubReport.newBuilder()).getDamage(0).getIno()));
        record(ofOlderNode);
        assertRestoreRefuses();
        ofOlderNode.setOtherPlaces(1).getBlocksBuilder(0).setIno(1);
        record(ofOlderNode);
        assertRestoreRefuses();
    }

    private void record(ScrubFindings.Builder findings) {
        shell("setfattr -n cairn.hide.findings.b -v 0x%s .".formatted(HexFormat.of().formatHex(findings.build().toByteArray())));
    }

    private void assertRestoreRefuses() {
        // A refused run's temporary file gives its blocks back in the background.
        Scratch.eventually(() -> assertThat(run("snapshot restore --dry-run monday dir").out())
                .containsAnyOf("create 0", "nothing to restore", "copy 4K, take back 1020K"));
        var restore = run("snapshot restore --no-snapshot monday dir");
        assertThat(restore.code()).isOne();
        assertThat(restore.err()).contains("dir/file").containsIgnoringCase("input/output error");
        assertThat(a.resolve("dir/file")).doesNotExist();
    }

    @Test
    void damage_follows_its_block_through_a_restore_by_an_older_node_a_restart_and_a_move_until_no_file_has_it() throws IOException {
        leaveToSnapshot();
        rot();
        try (var scrubber = open()) {
            scrubAndRecord(scrubber);
            restoreAsOlderNode();
            Scratch.eventually(() -> assertThat(damaged(scrubber)).containsExactlyInAnyOrder("dir/file", ".snapshots/monday/dir/file"));
        }
        run("snapshot delete monday").orFail();
        run("move-blocks -f 0 -l 1M -t 4M dir/file early").orFail();
        try (var scrubber = open()) {
            awaitWithoutGap(scrubber, "early");
            run("snapshot create tuesday").orFail();
            shell("rm early");
            awaitWithoutGap(scrubber, ".snapshots/tuesday/early");
            run("snapshot delete tuesday").orFail();
            Scratch.eventually(() -> assertThat(scrubber.trouble()).isEmpty());
        }
    }

    @Test
    void the_check_repairs_a_renamed_file_from_the_tier_of_the_snapshots_file_and_changes_nothing_else() throws IOException {
        copyToTier();
        leaveToSnapshot();
        rot();
        assertThat(run("snapshot restore --no-snapshot monday dir").orFail().out()).contains("took back 1M");
        var times = shell("mv dir/file moved; stat -c '%y %z' moved");
        var stamps = run("stat moved").orFail().out().lines().filter(line -> line.matches(".*(seq|version).*")).toList();
        try (var scrubber = open(); var ofRestorer = open(mounts.a, "a")) {
            assertThat(ofRestorer.uncheckedBlocks().getBytes()).isEqualTo(1 << 20);
            scrubber.checkBlocks(true, false);
            Scratch.eventually(() -> assertThat(scrubber.status().getDamageList()).map(Scrubber::describe).singleElement().asString()
                    .contains("moved at offset " + BAD_OFFSET, "repaired from tier cold"));
            Scratch.eventually(() -> assertThat(run("list-hidden-xattrs moved").out()).doesNotContain("unchecked"));
            assertThat(scrubber.uncheckedBlocks().getBytes()).isZero();
            Scratch.eventually(() -> assertThat(ofRestorer.uncheckedBlocks().getBytes()).isZero());
        }
        assertThat(shell("cmp ../original moved; stat -c '%y %z' moved")).isEqualTo(times);
        assertThat(run("stat moved").out()).contains(stamps);
    }

    @Test
    void the_check_covers_a_restored_file_that_only_a_later_snapshot_still_has() throws IOException {
        leaveToSnapshot();
        rot();
        run("snapshot restore --no-snapshot monday dir").orFail();
        run("snapshot create tuesday").orFail();
        run("snapshot delete monday").orFail();
        shell("rm dir/file; sync .");
        Scratch.eventually(() -> assertThat(run("search-xattrs cairn.hide.srch.unchecked").orFail().out()).isEmpty());
        try (var scrubber = open()) {
            scrubber.checkBlocks(true, false);
            Scratch.eventually(() -> assertThat(damaged(scrubber)).containsExactly(".snapshots/tuesday/dir/file"));
        }
    }

    @Test
    void a_restore_replaces_a_damaged_copy_that_an_earlier_restore_has_made() throws IOException {
        leaveToSnapshot();
        shell("cp -p .snapshots/monday/dir/file dir/file; sync dir/file");
        locateBlock();
        rot();

        assertThat(cairn(b, "snapshot", "restore", "monday", "dir").orFail().out()).contains("replaced 1");
        shell("cmp ../original ../b/dir/file");
    }

    @Test
    void a_restore_does_not_pass_an_unchanged_file_that_shares_known_damage_with_the_snapshot() throws IOException {
        run("snapshot create monday").orFail();
        // The kernel's cache must not hide the damage.
        shell("cmp ../b/dir/file ../b/.snapshots/monday/dir/file");
        rot();
        try (var scrubber = open()) {
            scrubAndRecord(scrubber);
        }

        var restore = cairn(b, "snapshot", "restore", "monday", "dir");
        assertThat(restore.code()).isOne();
        assertThat(restore.err()).contains("dir/file", "the snapshot's version is damaged");
    }

    @Test
    void an_undo_brings_the_sound_version_back_after_a_restore_has_taken_unknown_rot() throws IOException {
        run("snapshot create monday").orFail();
        shell("head -c 1M /dev/urandom | tee ../newer | dd of=dir/file conv=notrunc,fsync status=none");
        rot();
        assertThat(run("snapshot restore monday dir").orFail().out()).contains("took back 1M");
        try (var scrubber = open()) {
            scrubAndRecord(scrubber);
        }

        run("snapshot restore --undo monday %s dir".formatted(shell("cd .snapshots; ls -d before-restore-*").strip())).orFail();
        shell("cmp ../newer ../b/dir/file");
    }

    @Test
    void a_scrub_finds_a_block_that_is_restored_behind_it() throws IOException {
        leaveToSnapshot();
        rot();
        var scrub = new SteppedScrub(mounts.b.client);
        while (scrub.progress().getSnapshot() == 0) {
            assertThat(scrub.step()).isTrue();
        }
        run("snapshot restore --no-snapshot monday dir").orFail();
        run("snapshot delete monday").orFail();
        assertThat(rest(scrub)).containsExactly("dir/file");
    }

    @Test
    void a_scrub_finds_a_block_that_is_moved_to_a_file_younger_than_the_scrub() throws IOException {
        rot();
        var scrub = new SteppedScrub(mounts.b.client);
        while (scrub.progress().getIno() == 0) {
            assertThat(scrub.step()).isTrue();
        }
        shell("touch late");
        run("move-blocks -f 0 -l 1M -t 0 dir/file late").orFail();
        assertThat(rest(scrub)).containsExactly("late");
    }

    private static List<String> rest(SteppedScrub scrub) throws IOException {
        scrub.restartReader();
        for (int steps = 0; scrub.step(); steps++) {
            assertThat(steps).isLessThan(1000);
        }
        return scrub.found.stream().map(Damage::getPath).toList();
    }

    @Test
    void a_resumed_scrub_finds_a_block_that_an_older_node_has_restored() throws IOException {
        leaveToSnapshot();
        try (var scrubber = open()) {
            scrubber.start(16 << 10, true);
            Scratch.eventually(() -> assertThat(scrubber.status().getDisksList()).isNotEmpty()
                    .allMatch(disk -> disk.getResume().getHorizon() > 0));
            assertThat(scrubber.stop().getState()).isEqualTo(ScrubReport.State.STOPPED);
            scrubber.checkBlocks(false, true);
        }
        rot();
        restoreAsOlderNode();
        run("snapshot delete monday").orFail();
        try (var scrubber = open()) {
            scrubber.start(1 << 30, false);
            Scratch.eventually(() -> assertThat(Scrubber.isComplete(scrubber.status())).isTrue());
            assertThat(damaged(scrubber)).containsExactly("dir/file");
        }
    }
}
