package dev.cairn.node.cli.nodes;

import dev.cairn.node.cli.Cairn;
import dev.cairn.proto.ClientRow;
import dev.cairn.proto.ClientsReport;
import java.io.IOException;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import org.jspecify.annotations.NullMarked;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@NullMarked
@Command(name = "client", synopsisSubcommandLabel = "ACTION",
        subcommands = {ClientCommand.Add.class, ClientCommand.ListKeys.class, ClientCommand.Revoke.class},
        description = {"Adds, lists and revokes the keys with which machines can read the volume, and change nothing.", "",
            "A key reads every file, every snapshot and deleted data, whatever the modes say."})
final class ClientCommand extends Cairn.Group {
    private static final Duration WITHIN = Duration.ofMinutes(2);

    /// A key and its use, for `status` too.
    static String line(ClientRow client) {
        return "%s, %s, %s".formatted(client.getName(), client.getAccess(),
                client.getAddressesCount() == 0 ? "not in use" : "in use from " + String.join(", ", client.getAddressesList()))
                + (client.getNodesCount() == 0 ? "" : ", mounted by " + String.join(", ", client.getNodesList()))
                + (client.getEvictions() == 0 ? "" : "; evictions for keeping others waiting: " + client.getEvictions())
                + (client.getPaced() ? "; its calls wait for up to a minute, because it has given files back to writers late" : "")
                + (client.getSuspendedSeconds() == 0 ? "" : "; it gets no new mount for " + client.getSuspendedSeconds() + " s");
    }

    abstract static class Order extends Cairn.Subcommand {
        @Option(names = "--json", description = "Print JSON.")
        boolean json;

        ClientsReport send(String action, String name, Path dir) throws IOException {
            var path = "/clients?do=%s&name=%s".formatted(action, URLEncoder.encode(name, StandardCharsets.UTF_8));
            return NodeClient.mountedAt(environment(), environment().absolute(dir)).order(path, WITHIN, ClientsReport.newBuilder()).build();
        }
    }

    @Command(name = "add", description = {"Prints a new key. No node stores it, so it cannot be printed again.", "",
        "Keep it in a file that only its owner can read, for 'cairn mount -o ro,secret=FILE HOST:/ DIR'. Give each machine its own key."})
    static final class Add extends Order {
        @Option(names = "--read-only", required = true, description = "The key can change nothing. There is no other kind of key.")
        boolean readOnly;

        @Parameters(index = "0", paramLabel = "NAME", description = "For lists and for revoking it, such as the machine's name.")
        String name = "";

        @Parameters(index = "1", paramLabel = "DIR", description = "The mount point on a machine that has the volume's secret.")
        Path dir = Path.of("");

        @Override
        public void run() throws IOException {
            var report = send("add", name, dir);
            if (json) {
                json(report);
            } else {
                print("%s", report.getKey());
            }
        }
    }

    @Command(name = "list", description = "Lists the keys, and from where each is in use.")
    static final class ListKeys extends Order {
        @Parameters(paramLabel = "DIR", description = "The mount point on a machine that has the volume's secret.")
        Path dir = Path.of("");

        @Override
        public void run() throws IOException {
            var report = send("list", "", dir);
            if (json) {
                json(report);
            } else if (report.getClientsCount() == 0) {
                print("The volume has no client keys.");
            } else {
                report.getClientsList().forEach(client -> print("%s  %s", Instant.ofEpochSecond(client.getCreatedSec()), line(client)));
            }
        }
    }

    @Command(name = "revoke", description = "Ends a key for good. All nodes refuse it within ten seconds, and its programs then wait.")
    static final class Revoke extends Order {
        @Parameters(index = "0", paramLabel = "NAME", description = "The key's name.")
        String name = "";

        @Parameters(index = "1", paramLabel = "DIR", description = "The mount point on a machine that has the volume's secret.")
        Path dir = Path.of("");

        @Override
        public void run() throws IOException {
            var report = send("revoke", name, dir);
            if (json) {
                json(report);
            } else {
                print("The key %s is revoked. All nodes refuse it within ten seconds.", name);
            }
        }
    }
}
