package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import com.google.protobuf.Message;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.DeviceUser;
import dev.cairn.block.Disk;
import dev.cairn.block.FarLabel;
import dev.cairn.it.OwnedCluster.Machine;
import dev.cairn.it.posix.Posix;
import dev.cairn.link.DeviceService;
import dev.cairn.link.Keyring;
import dev.cairn.link.RandomMessages;
import dev.cairn.link.ReaderFilter;
import dev.cairn.link.RemoteDisk;
import dev.cairn.node.config.ClientKey;
import dev.cairn.proto.DescribeVolume;
import dev.cairn.proto.DeviceReply;
import dev.cairn.proto.DeviceRequest;
import dev.cairn.proto.NodeRequest;
import dev.cairn.proto.OpenDevice;
import dev.cairn.proto.ReadState;
import dev.cairn.proto.RegisterMount;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.ServerSnapshot;
import dev.cairn.proto.VolumeDescribed;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.access.NodeService;
import dev.cairn.quorum.access.ServerService;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.SplittableRandom;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.zip.CRC32C;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.TestMethodOrder;

/// Three machines on the loopback address, and a fourth one that has only a client key.
@Tag("slow")
@Tag("cluster")
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class ClientKeysTest {
    private static final long DISK_BYTES = 256 << 20;
    private static final Duration WITHIN = Duration.ofMinutes(1);

    private final List<Machine> machines = new ArrayList<>();
    private final byte[] contents = new byte[8 << 20];
    private OwnedCluster cluster;
    private Machine a;
    private Machine reader;
    private Path keyFile;

    @BeforeAll
    void start() throws IOException {
        assumeTrue(Posix.isRoot() && Files.isWritable(Path.of("/dev/fuse")), "needs root and /dev/fuse");
        cluster = new OwnedCluster();
        for (var name : List.of("a", "b", "c")) {
            var machine = cluster.machine(name);
            if (machines.isEmpty()) {
                machine.found("--device", machine.disk("disk", DISK_BYTES));
            } else {
                machine.join(machines.getFirst().invite(), "--device", machine.disk("disk", DISK_BYTES)).orFail();
            }
            machines.add(machine);
        }
        a = machines.getLast();
        new Random(1).nextBytes(contents);
        Files.write(a.mount.resolve("large"), contents);
        a.awaitSurvivesOneMachine();
        reader = cluster.machine("d");
        // Other nodes keep the volume's secret under this name.
        reader.state.create();
        keyFile = reader.state.dir().resolve("secret");
        addKey("render7", keyFile);
        Scratch.refused(Readers.mount(reader, "rw", keyFile, machines), "is a read-only key", "add the option ro");
        Readers.mount(reader, "ro", keyFile, machines).orFail();
    }

    @AfterAll
    void stop() throws IOException {
        if (cluster != null) {
            cluster.close();
        }
    }

    private ClientKey addKey(String name, Path file) throws IOException {
        return Readers.addKey(a, name, file);
    }

    private void assertSeesAChangeAtOnce() throws IOException {
        var text = UUID.randomUUID().toString();
        Files.writeString(a.mount.resolve("note"), text);
        assertThat(reader.mount.resolve("note")).hasContent(text);
    }

    private void assertReadsTheLargeFileFromTheDisks() {
        TestVolume.shell("dd if='%s/large' iflag=direct bs=1M status=none > '%s'; cmp '%2$s' '%s/large'"
                .formatted(reader.mount, reader.home.resolve("read"), a.mount)).orFail();
    }

    @Test
    @Order(1)
    void a_reader_is_a_full_client() throws IOException {
        assertThat(reader.mount.resolve("large")).hasBinaryContent(contents);
        for (int i = 0; i < 20; i++) {
            assertSeesAChangeAtOnce();
        }
        Files.writeString(a.mount.resolve("note"), "before");
        assertThat(a.cairn("snapshot", "create", "--json", "monday", a.mount).orFail().out()).contains("\"caveat\": \"\"");
        assertSeesAChangeAtOnce();
        assertThat(reader.mount.resolve(".snapshots/monday/note")).hasContent("before");
        assertThat(reader.cairn("changes", "--since", 0, reader.mount).orFail().out()).contains("note");
        for (var words : List.of(List.of("df"), List.of("usage"), List.of("quota", "list"), List.of("device", "list"),
                List.of("snapshot", "list"), List.of("data-waiting"), List.of("sync"))) {
            var command = new ArrayList<Object>(words);
            command.add(reader.mount);
            reader.cairn(command.toArray()).orFail();
        }
        TestVolume.shell("flock -s '%s/note' sh -c '! flock -n \"$0\" true' '%s/note'".formatted(reader.mount, a.mount)).orFail();
        Scratch.eventually(() -> assertThat(a.cairn("client", "list", a.mount).orFail().out())
                .contains("render7, read-only, in use from 127.0.0.1, mounted by "));
        assertThat(a.status()).contains("render7, read-only, in use from 127.0.0.1").doesNotContain("no report has come");
        assertThat(reader.status()).containsPattern("health +ok").doesNotContain("no report has come");
        assertThat(Scratch.complaints(reader.state.log())).isEmpty();
    }

    @Test
    @Order(1)
    void the_path_of_another_machines_disk_is_refused_with_its_machine() {
        Scratch.refused(a.cairn("device", "remove", "--dry-run", machines.getFirst().home.resolve("disk"), a.mount),
                "that is the path of device 0 on", "run the command there");
    }

    @Test
    @Order(2)
    void a_writer_deletes_the_file_that_a_reader_has_closed_last() throws IOException {
        var file = Files.write(a.mount.resolve("doomed"), contents);
        a.cairn("sync", a.mount).orFail();
        long files = inodes();
        try (var open = Files.newInputStream(reader.mount.resolve("doomed"))) {
            Files.delete(file);
            assertThat(open.readAllBytes()).isEqualTo(contents);
        }
        Scratch.await(WITHIN, "the deletion", () -> inodes() < files);
    }

    @Test
    @Order(3)
    void neither_a_remount_nor_a_command_gets_a_reader_further() throws IOException {
        TestVolume.shell("mount -i -o remount,rw '%s'".formatted(reader.mount)).orFail();
        assertThatThrownBy(() -> Files.delete(reader.mount.resolve("large"))).hasMessageContaining("Read-only file system");
        assertThatThrownBy(() -> FileChannel.open(reader.mount.resolve("large"), StandardOpenOption.WRITE).close())
                .hasMessageContaining("Read-only file system");
        assertThat(reader.cairn("snapshot", "delete", "monday", reader.mount).err()).contains("read-only");
        assertThat(a.mount.resolve(".snapshots/monday/note")).hasContent("before");
        Scratch.refused(reader.cairn("secret", reader.mount), "only a read-only key");
        Scratch.refused(reader.cairn("client", "add", "--read-only", "another", reader.mount), "only a read-only key");
        var config = Files.readString(reader.state.config());
        Scratch.refused(reader.cairn("restart", "-o", "rw", reader.mount), "is a read-only key");
        assertThat(reader.state.config()).hasContent(config);
        TestVolume.shell("mount -i -o remount,ro '%s'".formatted(reader.mount)).orFail();
        assertSeesAChangeAtOnce();
    }

    @Test
    @Order(4)
    void a_reader_recalls_live_files_and_those_that_only_a_snapshot_has() throws Exception {
        var plain = cluster.scratch.folder("plain");
        a.cairn("tier", "add", "cold", cluster.scratch.folder("store"), a.mount).orFail();
        // A stand-in has 8 MiB here, and one key gets 64 of them at a time.
        TestVolume.shell("""
                cd '%s'; head -c 20000001 /dev/urandom > deleted; head -c 70000 /dev/urandom > live; truncate -s 9M sparse
                echo end >> sparse; for i in $(seq 70); do echo $i > small$i; done; cp -r . '%2$s/old'
                echo 'copy.after = 0, copy.only = ["/old"], release.after = 0' >> '%2$s/.cairn/tiers/cold/policy.conf'
                """.formatted(plain, a.mount)).orFail();
        // A run may copy a file, and leave its release to the next one.
        for (int run = 0; a.cairn("find", a.mount, "-offline").orFail().out().lines().count() < 73; run++) {
            assertThat(run).as("runs of the agent").isLessThan(5);
            TestVolume.run(Duration.ofMinutes(3), TestVolume.SHORT_LIVED, TestVolume.launcher(), "tier", "run", "--once", "cold",
                    a.mount.toString()).orFail();
        }
        a.cairn("snapshot", "create", "archived", a.mount).orFail();
        long inodes = inodes();
        TestVolume.shell("cd '%s'; rm old/{deleted,sparse,small*}; echo 'release.after = never' >> .cairn/tiers/cold/policy.conf"
                .formatted(a.mount)).orFail();

        var reading = CompletableFuture.supplyAsync(() -> TestVolume.shell("""
                cd '%s/.snapshots/archived/old'; dd if=deleted iflag=direct,skip_bytes skip=8188K bs=8K count=1 > '%2$s/../across'
                cmp -n 8K -i 0:8188K '%2$s/../across' '%2$s/deleted'; cmp ../../../old/live '%2$s/live'; diff -r . '%2$s'
                """.formatted(reader.mount, plain)));
        Scratch.eventually(() -> assertThat(a.cairn("data-waiting", a.mount).orFail().out()).contains("render7/"));
        var agent = new ProcessBuilder(TestVolume.launcher(), "tier", "run", "cold", a.mount.toString()).redirectErrorStream(true)
                .redirectOutput(cluster.scratch.dir.resolve("agent.log").toFile());
        agent.environment().putAll(TestVolume.SHORT_LIVED);
        var running = agent.start();
        try {
            reading.join().orFail();
        } finally {
            running.destroy();
            running.waitFor();
        }
        // The deleted files stay for `undelete`.
        Scratch.await(WITHIN, "the deletion of the stand-ins", () -> inodes() <= inodes);
    }

    private long inodes() {
        return a.cairn("walk-inodes", "meta_seq", 0, -1, a.mount).orFail().out().lines().count();
    }

    @Test
    @Order(5)
    void a_reader_restarts_with_its_mount_and_survives_a_failover() throws IOException {
        try (var open = Files.newInputStream(reader.mount.resolve("large"))) {
            reader.cairn("restart", reader.mount).orFail();
            // The founder has the server, and copies of all files.
            machines.getFirst().kill();
            assertReadsTheLargeFileFromTheDisks();
            assertSeesAChangeAtOnce();
            assertThat(open.readAllBytes()).isEqualTo(contents);
        }
    }

    @Test
    @Order(6)
    void a_revoked_key_ends_on_open_links_and_at_a_slot_that_was_away() throws IOException {
        var away = machines.getFirst();
        if (away.state.nodeAlive()) {
            away.kill();
        }
        var key = ClientKey.read(keyFile).orElseThrow();
        try (var probe = new LinkProbe(machines.get(1), key)) {
            var link = probe.link();
            a.cairn("client", "revoke", "render7", a.mount).orFail();
            assertThat(link.ended()).succeedsWithin(10, TimeUnit.SECONDS);
        }
        away.up().orFail();
        machines.forEach(machine -> Readers.assertRefused(machine, key, "it was revoked"));
        Scratch.await(WITHIN, "the reader's remedy", () -> reader.status().contains("write a new key to " + keyFile));
        assertThat(reader.status()).doesNotContain("start the slots");
        addKey("render7", keyFile);
        assertSeesAChangeAtOnce();
    }

    /// The program reads past the page cache, so that one of its transfers is nearly always under way.
    private Process keepReading(String file, Path stop) throws IOException {
        var program = new ProcessBuilder("python3", "-uc", """
                import mmap, os, sys
                fd, buffer = os.open(sys.argv[1], os.O_DIRECT), mmap.mmap(-1, 1 << 20)
                os.preadv(fd, [buffer], 0)
                first = bytes(buffer)
                print('reading')
                while not os.path.exists(sys.argv[2]):
                    assert os.preadv(fd, [buffer], 0) == len(first) and bytes(buffer) == first
                """, reader.mount.resolve(file).toString(), stop.toString()).redirectError(ProcessBuilder.Redirect.INHERIT).start();
        assertThat(program.inputReader().readLine()).isEqualTo("reading");
        return program;
    }

    private void revokeUnderReads() {
        a.cairn("client", "revoke", "render7", a.mount).orFail();
        Scratch.await(WITHIN, "the refusal", () -> reader.status().contains("write a new key to " + keyFile));
    }

    @Test
    @Order(7)
    void reads_under_way_at_a_revocation_go_on_with_the_next_key_and_hold_up_no_unmount() throws Exception {
        Files.write(a.mount.resolve("busy"), contents);
        a.cairn("snapshot", "create", "busy", a.mount).orFail();
        var stop = reader.home.resolve("stop");
        var programs = List.of(keepReading("busy", stop), keepReading(".snapshots/busy/busy", stop));
        revokeUnderReads();
        Files.createFile(stop);
        addKey("render7", keyFile);
        for (var program : programs) {
            assertThat(program.onExit()).succeedsWithin(WITHIN).extracting(Process::exitValue).isEqualTo(0);
        }

        Files.delete(stop);
        var program = keepReading("busy", stop);
        revokeUnderReads();
        long beganNanos = System.nanoTime();
        Scratch.refused(reader.cairn("down", reader.mount), "in use");
        reader.cairn("down", "--lazy", reader.mount).orFail();
        assertThat(Duration.ofNanos(System.nanoTime() - beganNanos)).isLessThan(Duration.ofSeconds(30));
        assertThat(program.onExit()).succeedsWithin(WITHIN);
        addKey("render7", keyFile);
        Readers.mount(reader, "ro", keyFile, machines).orFail();
    }

    @Test
    @Order(8)
    void a_new_secret_waits_for_no_reader_and_ends_its_key() throws IOException {
        var key = ClientKey.read(keyFile).orElseThrow();
        assertThat(a.cairn("secret", "--new", a.mount).orFail().out()).contains("need new ones: render7");
        Readers.assertRefused(a, key, "the volume's secret has changed");
        assertThat(a.cairn("client", "list", a.mount).orFail().out()).contains("no client keys");
        addKey("render7", keyFile);
        assertSeesAChangeAtOnce();
        assertThat(TestVolume.shell("grep -rlF %s '%s' || true".formatted(a.state.secret().secret(), reader.home)).out()).isEmpty();
    }

    // ---- a client that is no mount

    @Test
    @Order(9)
    void no_message_and_no_disk_call_of_a_reader_changes_anything() throws IOException {
        var key = addKey("probe", reader.home.resolve("probe.key"));
        a.awaitSurvivesOneMachine();
        // Without a writer, nothing merges or repairs meanwhile.
        machines.forEach(machine -> machine.cairn("umount", machine.mount).orFail());
        var secret = a.state.secret();
        try (var operator = new LinkProbe(a, secret.fsid(), new Keyring(secret.key())); var probe = new LinkProbe(a, key)) {
            Scratch.eventually(() -> assertThat(state(operator).getMountsList()).as("the writers have returned their space")
                    .allMatch(mount -> ReaderFilter.isReader(mount.getNodeId())));
            var before = lastingState(operator);
            var devices = before.getChunkMap().getDevicesList();
            var sums = checksums(devices);
            var disk = devices.stream().filter(device -> Path.of(device.getPath()).startsWith(a.home)).findFirst().orElseThrow();
            assertServesOnlyData(probe, disk);
            assertRefusesOtherKindsAndServices(probe, disk);
            sendMutations(probe, disk);

            assertThat(checksums(devices)).isEqualTo(sums);
            assertThat(lastingState(operator)).isEqualTo(before);
        }
        assertThat(a.state.secret()).isEqualTo(secret);
        assertThat(a.status()).doesNotContain("device-error", "device-recovered", "server-restarting");
        assertThat(reader.mount.resolve("large")).hasBinaryContent(contents);
    }

    @Test
    @Order(10)
    void a_recovery_names_the_keys_that_it_ends_and_stops_the_former_history() throws IOException {
        var key = ClientKey.read(keyFile).orElseThrow();
        for (var machine : machines) {
            machine.kill();
        }
        assertThat(a.cairn("recover", "--accept-loss", "--state", a.state.dir()).orFail().err())
                .contains("these client keys have ended: probe, render7", "client add --read-only NAME");
        a.up().orFail();
        Readers.assertRefused(a, key, "the volume was recovered");
        // This machine believes the answer only because the recovered one has signed it with the former secret.
        var former = machines.getFirst();
        assertThat(former.up().err()).contains("superseded");

        addKey("render7", keyFile);
        assertThat(TestVolume.shell("ls '%s'".formatted(reader.mount)).orFail().out()).contains("large");
    }

    private static ServerSnapshot state(LinkProbe operator) throws IOException {
        var part = operator.ask(operator.request().setReadState(ReadState.getDefaultInstance()).build()).getStatePart();
        assertThat(part.getMore()).isFalse();
        return ServerSnapshot.parseFrom(part.getBytes());
    }

    /// All that the journal has, but for the mounts, and the counters that rise by themselves.
    private static ServerSnapshot lastingState(LinkProbe operator) throws IOException {
        var state = state(operator).toBuilder().clearEventNr().clearSeqEnd().clearClockSeconds().clearEpochs()
                .clearMounts().clearParking();
        state.getChunkMapBuilder().clearVersion().getDevicesBuilderList().forEach(device -> device.clearGeneration().clearUseCount());
        return state.build();
    }

    /// Of each disk between its label and its journal.
    private static List<Long> checksums(List<VolumeDevice> devices) throws IOException {
        var sums = new ArrayList<Long>();
        for (var device : devices) {
            try (var file = FileChannel.open(Path.of(device.getPath())); var arena = Arena.ofConfined()) {
                var sum = new CRC32C();
                long bytes = device.getEndByte() - Disk.FIRST_BYTE;
                sum.update(file.map(FileChannel.MapMode.READ_ONLY, Disk.FIRST_BYTE, bytes, arena).asByteBuffer());
                sums.add(sum.getValue());
            }
        }
        return sums;
    }

    private static void assertServesOnlyData(LinkProbe probe, VolumeDevice device) throws IOException {
        var disk = new RemoteDisk(probe.client, device.getUuid(), "disk", new DeviceUser(probe.rid, 1));
        var block = Arena.ofAuto().allocate(4096);
        disk.read(device.getFirstByte(), block);
        assertThatThrownBy(() -> disk.write(device.getFirstByte(), block.fill((byte) 7))).hasMessageContaining("DeviceRequest.write");
        for (long offset : List.of(Disk.FIRST_BYTE - 4096, 64L << 10, FarLabel.firstByteOf(DISK_BYTES), DISK_BYTES, -4096L)) {
            assertThatThrownBy(() -> disk.read(offset, block)).hasMessageContaining("not served");
        }
        var label = DeviceLabel.fromBytes(probe.ask(NodeService.NUMBER, NodeRequest.newBuilder()
                .setDescribeVolume(DescribeVolume.getDefaultInstance()).build(), VolumeDescribed.parser()).getLabel().toByteArray());
        assertThat(List.of(label.secret(), label.created(), label.metadata().uuid()))
                .containsExactly("0".repeat(64), Instant.EPOCH, new UUID(0, 0));
    }

    private static DeviceRequest openSession(LinkProbe probe, VolumeDevice disk) {
        var session = DeviceRequest.newBuilder().setOpener(1).setMapVersion(Long.MAX_VALUE).build();
        probe.link().tell(DeviceService.NUMBER, session.toBuilder().setOpen(OpenDevice.newBuilder().setUuid(disk.getUuid())).build());
        return session;
    }

    private static void assertRefusesOtherKindsAndServices(LinkProbe probe, VolumeDevice disk) {
        var messages = new RandomMessages(new SplittableRandom(1));
        var mount = RegisterMount.newBuilder().setNodeId(disk.getNodeId()).setNodeIncarnation(disk.getNodeIncarnation() + 1)
                .setVersion("0.8.0").setFormatMax(Integer.MAX_VALUE).setServed(true);
        assertThat(probe.ask(probe.request().setRegisterMount(mount).build()).hasRegistered()).isTrue();
        for (var kind : RandomMessages.kinds(ServerRequest.getDefaultInstance())) {
            var request = messages.ofKind(probe.request().build(), kind);
            if (ReaderFilter.refusal(request, probe.rid).isPresent()) {
                assertThat(probe.ask(request).getRefused().getWhy()).as(kind.getName()).startsWith("a read-only key may not send");
            }
        }
        var session = openSession(probe, disk);
        for (var kind : RandomMessages.kinds(session).stream().filter(one -> !List.of("open", "read").contains(one.getName())).toList()) {
            assertThat(probe.ask(DeviceService.NUMBER, messages.ofKind(session, kind), DeviceReply.parser()).getFailure().getWhy())
                    .isEqualTo("a read-only key may not send DeviceRequest." + kind.getName());
        }
        for (var name : List.of("introduce", "refuse_mount")) {
            var request = messages.ofKind(NodeRequest.getDefaultInstance(), NodeRequest.getDescriptor().findFieldByName(name));
            assertThatThrownBy(() -> probe.ask(NodeService.NUMBER, request, VolumeDescribed.parser())).hasMessageContaining("may not send");
        }
        for (int service = NodeService.NUMBER + 1; service < 32; service++) {
            int other = service;
            assertThatThrownBy(() -> probe.ask(other, session, DeviceReply.parser())).hasMessageContaining("has no service");
        }
    }

    /// A frame that cannot be parsed ends its link, and the next one goes on.
    private static void sendMutations(LinkProbe probe, VolumeDevice disk) {
        var random = new SplittableRandom(Long.getLong("cairn.seed", 1));
        var messages = new RandomMessages(random);
        for (int i = 0; i < 3000; i++) {
            int service = List.of(DeviceService.NUMBER, ServerService.NUMBER, ServerService.NUMBER, NodeService.NUMBER).get(i % 4);
            Message envelope = service == DeviceService.NUMBER ? openSession(probe, disk)
                    : service == ServerService.NUMBER ? probe.request().build() : NodeRequest.getDefaultInstance();
            var kinds = RandomMessages.kinds(envelope);
            var request = messages.ofKind(envelope, kinds.get(random.nextInt(kinds.size())));
            request = random.nextBoolean() ? request : ReaderFilter.stripped(request);
            probe.tell(service, random.nextInt(4) == 0 ? messages.damaged(request) : request.toByteArray());
            // The reply shows that the node has taken all before it, or has ended the link.
            probe.link().ask(0, request, DeviceReply.parser()).handle((_, _) -> true).toCompletableFuture().join();
        }
    }
}
