package dev.cairn.node.cli.nodes;

import dev.cairn.gateway.GatewayOperations;
import dev.cairn.gateway.GatewayProtocol;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.proto.GatewayKeys;
import java.io.IOException;
import java.util.TreeSet;
import org.jspecify.annotations.NullMarked;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

@NullMarked
@Command(name = "key", synopsisSubcommandLabel = "ACTION",
        subcommands = {GatewayKeyCommand.Add.class, GatewayKeyCommand.Show.class, GatewayKeyCommand.ListKeys.class,
            GatewayKeyCommand.Remove.class},
        description = "Adds, prints and removes the S3 keys of all gateways. A change restarts their S3 servers.")
final class GatewayKeyCommand extends Cairn.Group {
    private static GatewayOperations operations(GatewayAction action) throws IOException {
        action.requireRunningGateway();
        if (!action.settings().containsServices(GatewayProtocol.S3.word())) {
            throw new CommandFailure("the gateways do not serve S3; see 'cairn gateway enable --help'");
        }
        return action.host().operations();
    }

    private static void printSecret(GatewayAction.Named action, GatewayAction.JsonOption json) throws IOException {
        var secret = operations(action).keys().get(action.name);
        if (secret == null) {
            throw !action.host().readDesired().keys().contains(action.name) ? GatewayOperations.noKey(action.name) : new IOException(
                    "no running gateway has the secret of %s; start the others, or run 'cairn gateway key add %1$s DIR'"
                            .formatted(action.name));
        }
        if (json.isSet) {
            action.json(GatewayKeys.newBuilder().addKeys(GatewayKeys.Key.newBuilder().setName(action.name).setSecret(secret)));
        } else {
            action.print("%s", secret);
        }
    }

    @Command(name = "add", description = "Adds a key that can make buckets and use its own, and prints its secret.")
    static final class Add extends GatewayAction.Named {
        @Option(names = "--new", description = "Give an existing key a new secret.")
        boolean replaces;

        @Mixin
        JsonOption json = new JsonOption();

        @Override
        void act() throws IOException {
            if (!name.matches("\\w[\\w.-]{2,127}")) {
                throw usage("a key's name has 3 to 128 letters, digits, dots or dashes");
            }
            operations(this).addKey(name, replaces);
            var _ = awaitGateways();
            printSecret(this, json);
        }
    }

    @Command(name = "show", description = "Prints a key's secret. The key admin has all rights.")
    static final class Show extends GatewayAction.Named {
        @Mixin
        JsonOption json = new JsonOption();

        @Override
        void act() throws IOException {
            printSecret(this, json);
        }
    }

    @Command(name = "list", description = "Lists the keys' names.")
    static final class ListKeys extends GatewayAction.AtDir {
        @Mixin
        JsonOption json = new JsonOption();

        @Override
        void act() throws IOException {
            // A key whose secret is lost still exists.
            var names = new TreeSet<>(operations(this).keys().keySet());
            names.addAll(host().readDesired().keys());
            if (json.isSet) {
                json(GatewayKeys.newBuilder()
                        .addAllKeys(names.stream().map(name -> GatewayKeys.Key.newBuilder().setName(name).build()).toList()));
            } else {
                names.forEach(name -> print("%s", name));
            }
        }
    }

    @Command(name = "remove", description = "Removes a key. Its buckets stay.")
    static final class Remove extends GatewayAction.Named {
        @Override
        void act() throws IOException {
            operations(this).removeKey(name);
            var _ = awaitGateways();
        }
    }
}
