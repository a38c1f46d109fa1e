package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.it.OwnedCluster.Machine;
import dev.cairn.node.config.ThisUser;
import dev.cairn.proto.ActivityReport;
import dev.cairn.proto.CallRate;
import dev.cairn.text.Json;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// `cairn top` and `status` find real programs on other machines.
@Tag("slow")
class TopTest {
    private static final String BUSY = """
            printf 'busy\\r\\033[2J' >/proc/$$/comm
            while echo x >>public/log; do :; done""";

    private final List<Process> programs = new ArrayList<>();

    private long start(Machine machine, String... command) throws IOException {
        programs.add(new ProcessBuilder(command).directory(machine.mount.toFile()).redirectError(ProcessBuilder.Redirect.INHERIT).start());
        return programs.getLast().pid();
    }

    private void endPrograms() {
        programs.forEach(program -> program.destroyForcibly().onExit().join());
    }

    private static String top(Machine viewer) {
        return viewer.cairn("top", "--interval", 1, viewer.mount).orFail().out();
    }

    private static void awaitRows(Machine viewer, String... patterns) {
        Scratch.eventually(() -> {
            var text = top(viewer).replaceAll(" +", " ");
            Stream.of(patterns).forEach(pattern -> assertThat(text).containsPattern(pattern).doesNotContain("\033"));
        });
    }

    private static Machine client(OwnedCluster cluster, String name, Machine member, String options) throws IOException {
        var client = cluster.machine(name);
        client.cairn("mount", "-o", options + ",state=" + client.state.dir(), member.listen + ":/", Files.createDirectories(client.mount))
                .orFail();
        return client;
    }

    private static String node(Machine machine) throws IOException {
        return Files.readString(machine.state.dir().resolve("node_id")).strip();
    }

    @Test
    void a_member_finds_the_programs_of_clients() throws IOException {
        Assumptions.assumeTrue(ThisUser.isRoot(), "only root can run a program as another user");
        try (var cluster = new OwnedCluster()) {
            var member = cluster.machine("member");
            member.found("--device", member.disk("disk", 1L << 30));
            var key = Files.writeString(Files.createTempFile(member.home, "lab", ".key"),
                    member.cairn("client", "add", "--read-only", "lab", member.mount).orFail().out());
            var writer = client(cluster, "writer", member, "secret=" + member.state.dir().resolve("secret"));
            var reader = client(cluster, "reader", member, "ro,secret=" + key);
            TestVolume.shell("cd '%s' && mkdir -m 777 public && fallocate -l 100M public/big".formatted(member.mount)).orFail();
            try {
                long keeper = start(reader, "bash", "-c", "exec 8<public/big; exec sleep 600");
                long holder = start(writer, "bash", "-c", "exec 9>public/db; flock 9; exec sleep 600");
                awaitRows(member, "holds sleep %d root %s public/db flock write".formatted(holder, node(writer)));
                long waiter = start(reader, "flock", "-s", "public/db", "true");
                Scratch.eventually(() -> assertThat(Path.of("/proc/" + keeper + "/fd/8")).isSymbolicLink());
                Files.delete(member.mount.resolve("public/big"));
                Scratch.eventually(() -> assertThat(member.status()).contains("files that are still open keep 100M on lab/" + node(reader))
                        .containsPattern("file lock +programs on lab/.* which is locked on " + node(writer)));
                showsNoNamesWithoutTheToken(member);
                Scratch.refused(reader.cairn("top", reader.mount), "only a read-only key");

                long busy = start(writer, "setpriv", "--reuid", "nobody", "bash", "-c", BUSY);
                awaitRows(member, "0 [1-9]\\S* \\Qbusy\\r\\u001b[2J\\E %d nobody %s".formatted(busy, node(writer)),
                        "waits \\d+ \\w+ flock %d root lab/%s public/db flock read".formatted(waiter, node(reader)),
                        "100M sleep %d root lab/%s public/big\n".formatted(keeper, node(reader)));
                System.out.println(top(member) + member.status());
                Scratch.eventually(() -> assertThat(Json.read(writer.cairn("top", "--json", writer.mount).orFail().out(),
                        ActivityReport.newBuilder()).getProgramsList()).extracting(CallRate::getProgram).contains("busy\r\033[2J"));
            } finally {
                endPrograms();
            }
            awaitRows(member, "0 busy, 3 idle", "No file lock", "No deleted file");
            Scratch.eventually(() -> assertThat(member.status()).doesNotContain("cairn top"));
        }
    }

    private static void showsNoNamesWithoutTheToken(Machine machine) {
        var address = "http://" + machine.state.running().orElseThrow().http();
        try (var http = HttpClient.newHttpClient()) {
            Scratch.eventually(() -> {
                assertThat(http.send(HttpRequest.newBuilder(URI.create(address + "/status?files_in_use=true")).build(),
                        HttpResponse.BodyHandlers.ofString()).body()).contains("holding_nodes").doesNotContain("public/", "\"sleep\"");
                assertThat(http.send(HttpRequest.newBuilder(URI.create(address + "/top")).POST(HttpRequest.BodyPublishers.noBody()).build(),
                        HttpResponse.BodyHandlers.discarding()).statusCode()).isEqualTo(403);
            });
        }
    }

    @Test
    void a_single_machine_shows_the_locks_of_its_kernel_and_a_deleted_program() throws IOException {
        try (var cluster = new OwnedCluster()) {
            var alone = cluster.machine("alone");
            alone.up().orFail();
            try {
                long holder = start(alone, "bash", "-c", "cp $(command -v sleep) nap; exec flock -F db ./nap 600");
                awaitRows(alone, "holds nap %d .* db flock write".formatted(holder));
                long waiter = start(alone, "flock", "db", "true");
                Files.delete(alone.mount.resolve("nap"));
                awaitRows(alone, "waits \\d+ s flock %d .* db".formatted(waiter), "K nap %d .* nap\n".formatted(holder));
                var screen = alone.home.resolve("screen");
                start(alone, "script", "-qfc", "TERM=xterm exec '%s' top '%s'".formatted(TestVolume.launcher(), alone.mount),
                        screen.toString());
                Scratch.eventually(() -> assertThat(screen).content().containsSubsequence("\033[H", "holds", "\033[H", "holds"));
                Scratch.eventually(() -> assertThat(alone.status()).contains("file lock  programs on"));
            } finally {
                endPrograms();
            }
        }
    }
}
