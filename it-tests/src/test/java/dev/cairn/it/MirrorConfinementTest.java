package dev.cairn.it;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import dev.cairn.block.TestSeeds;
import dev.cairn.proto.FileMetadata;
import dev.cairn.proto.MirrorEntry;
import dev.cairn.proto.MirrorFrame;
import dev.cairn.trees.mirror.MirrorVolume;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Random;
import java.util.zip.CRC32C;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Each side gets well-formed frames with bad contents from a stand-in for the other side.
@Tag("slow")
@Tag("embedded")
class MirrorConfinementTest {
    private static final List<String> PATHS = List.of("d", "d/f", "d/up", "d/up/secret", "dir-link", "dir-link/new", "dir-link/secret",
            "f", "file-link", "n", "n/secret", "x/../../outside/secret");
    private static final List<Integer> MODES = List.of(0100666, 0100666, 040777, 0120777, 010666);

    @TempDir
    Path directory;

    private static byte[] framed(List<MirrorFrame.Builder> frames) {
        var bytes = new ByteArrayOutputStream();
        for (var frame : frames) {
            byte[] message = frame.build().toByteArray();
            var crc = new CRC32C();
            crc.update(message);
            bytes.writeBytes(ByteBuffer.allocate(8).putInt(message.length).putInt((int) crc.getValue()).array());
            bytes.writeBytes(message);
        }
        return bytes.toByteArray();
    }

    private static ByteString text(Object text) {
        return ByteString.copyFromUtf8(text.toString());
    }

    private static <T> T any(Random random, List<T> choices) {
        return choices.get(random.nextInt(choices.size()));
    }

    @Test
    @Tag("simulation")
    void no_plan_changes_anything_outside_the_mirror_or_takes_its_moment_away() throws Exception {
        var random = new Random(TestSeeds.chosenOr(1, 1).sum());
        try (var sites = new TwoSites(directory)) {
            var outside = sites.target.resolve("outside");
            sites.shell("""
                    mkdir target/outside source/d; echo secret >target/outside/secret; cd source; touch f d/f
                    ln -s ../outside dir-link; ln -s ../outside/secret file-link; ln -s ../../outside d/up""");
            var fingerprint = "find target/outside -printf '%p %m %U %n %s %C@\\n'";
            var before = sites.shell(fingerprint);
            var outcomes = new HashSet<Boolean>();
            for (int round = 0; round < 20; round++) {
                var mirror = sites.target.resolve("copy" + round);
                var honest = sites.pull(mirror, TwoSites.noKill(), () -> sites.connect(in -> in));
                var stream = new ByteArrayInputStream(framed(randomPull(random, sites.source, outside)));
                try {
                    sites.pull(mirror, TwoSites.noKill(), () -> new TwoSites.Link(stream, OutputStream.nullOutputStream(), new Socket()));
                    outcomes.add(true);
                } catch (IOException e) {
                    System.out.println(e.getMessage());
                    outcomes.add(false);
                }
                assertThat(sites.shell(fingerprint)).as("round " + round).isEqualTo(before);
                assertThat(sites.target.resolve(".snapshots/" + honest.getSnapshot() + "/copy" + round + "/d/f")).exists();
                assertThat(Files.getAttribute(mirror, "unix:mode")).isEqualTo(040700);
                for (var root : List.of(sites.source, sites.target)) {
                    try (var volume = new MirrorVolume(root)) {
                        volume.forget(volume.records().getFirst());
                    }
                }
            }
            assertThat(TestSeeds.isChosen() || outcomes.size() == 2).as("some plans are applied, and some refused").isTrue();
        }
    }

    private static List<MirrorFrame.Builder> randomPull(Random random, Path source, Path outside) {
        var frames = new ArrayList<MirrorFrame.Builder>();
        var chunks = new ArrayList<MirrorFrame.Builder>();
        frames.add(MirrorFrame.newBuilder().setHello(MirrorFrame.Hello.newBuilder().setProtocol(1).setFsid(1).setServed(text(source))));
        frames.add(MirrorFrame.newBuilder().setOffer(MirrorFrame.Offer.newBuilder().setSnapshot("any")));
        if (random.nextBoolean()) {
            frames.add(MirrorFrame.newBuilder()
                    .setDetach(MirrorFrame.Detach.newBuilder().setPath(text(any(random, PATHS))).setMove(random.nextInt(2))));
        }
        frames.add(MirrorFrame.newBuilder().setEntry(MirrorEntry.newBuilder().setOrigin(MirrorEntry.Origin.KEPT)
                .setMetadata(FileMetadata.newBuilder().setMode(040777))));
        for (var path : PATHS.stream().filter(_ -> random.nextInt(8) == 0).toList()) {
            var file = FileMetadata.newBuilder().setMode(any(random, MODES)).setUid(1).setSize(3).setTarget(text(outside));
            var entry = MirrorEntry.newBuilder().setPath(text(path)).setOriginValue(random.nextInt(4)).setMetadata(file).setMove(1)
                    .setLinkTo(text(any(random, PATHS))).setIno(frames.size());
            boolean hasContents = file.getMode() == 0100666;
            frames.add(MirrorFrame.newBuilder().setEntry(entry.setVersion(hasContents ? "1" : "")
                    .setBasis(text(entry.getOrigin() == MirrorEntry.Origin.NEW ? "" : "f"))));
            if (hasContents) {
                frames.add(MirrorFrame.newBuilder().setRange(MirrorFrame.Range.newBuilder().setTo(3)));
                chunks.add(MirrorFrame.newBuilder().setChunk(MirrorFrame.Chunk.newBuilder().setData(text("bad"))));
            }
        }
        frames.add(MirrorFrame.newBuilder().setEnd(true));
        frames.addAll(chunks);
        return frames;
    }

    @Test
    void the_server_gives_only_its_directory_and_deletes_only_the_mirrors_own_snapshots() throws Exception {
        try (var sites = new TwoSites(directory)) {
            sites.shell("""
                    echo CONFIDENTIAL >secret; mkdir source/.cairn; cp secret source/.cairn; echo PUBLIC >source/f
                    ln -s $PWD source/dir-link; ln -s $PWD/secret source/file-link; mkfifo source/fifo""");
            sites.cairn("snapshot", "create", "monday", sites.source).orFail();
            assertThat(read(sites, "f")).contains("PUBLIC");
            for (var path : List.of(".cairn/secret", "dir-link/secret", "file-link", "fifo", "../../../secret", directory + "/secret")) {
                assertThat(read(sites, path)).as(path).doesNotContain("CONFID").containsPattern("reserves|leads|another type");
            }
            assertThat(TwoSites.snapshots(sites.source, "")).hasSize(2).contains(sites.source.resolve(".snapshots/monday"));
        }
    }

    private static String read(TwoSites sites, String path) throws IOException {
        try (var link = sites.connect(in -> in)) {
            link.output().write(framed(List.of(
                    MirrorFrame.newBuilder()
                            .setBegin(MirrorFrame.Begin.newBuilder().setName("m").setBase("monday").setResync(true).setWarnAfterSec(1)),
                    MirrorFrame.newBuilder().setRead(MirrorFrame.Read.newBuilder().setPath(text(path)).setLength(6)),
                    MirrorFrame.newBuilder().setEnd(true), MirrorFrame.newBuilder().setDone(true))));
            return new String(link.input().readAllBytes(), ISO_8859_1);
        }
    }
}
