package dev.cairn.node.cli.nodes;

import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.gateway.GatewayProtocol;
import dev.cairn.node.gateway.S3Keys;
import java.io.IOException;
import java.util.Optional;
import org.jspecify.annotations.NullMarked;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

@NullMarked
@Command(name = "key", synopsisSubcommandLabel = "ACTION",
        subcommands = {GatewayKeyCommand.Add.class, GatewayKeyCommand.Show.class, GatewayKeyCommand.ListKeys.class,
            GatewayKeyCommand.Remove.class},
        description = "Adds, prints and removes the S3 keys of all gateways. A change restarts their S3 servers.")
final class GatewayKeyCommand extends Cairn.Group {
    private static S3Keys keys(GatewayAction action) throws IOException {
        action.requireRunningGateway();
        var settings = action.directory().read();
        if (!settings.containsServices(GatewayProtocol.S3.word())) {
            throw new CommandFailure("the gateways do not serve S3; see 'cairn gateway enable --help'");
        }
        return S3Keys.of(settings);
    }

    private static String secret(GatewayAction.Named action) throws IOException {
        return Optional.ofNullable(keys(action).secrets().get(action.name)).orElseThrow(() ->
                new CommandFailure("there is no key %s; 'cairn gateway key list DIR' lists them".formatted(action.name)));
    }

    @Command(name = "add", description = "Adds a key that can make buckets and use its own, and prints its secret.")
    static final class Add extends GatewayAction.Named {
        @Option(names = "--new", description = "Give an existing key a new secret.")
        boolean replaces;

        @Override
        void act() throws IOException {
            if (!name.matches("\\w[\\w.-]{2,127}")) {
                throw usage("a key's name has 3 to 128 letters, digits, dots or dashes");
            }
            requireRunningGateway();
            directory().update(_ -> {
                var keys = keys(this);
                if (replaces || !keys.secrets().containsKey(name)) {
                    keys.store(name, S3Keys.newSecret());
                }
            });
            var _ = awaitGateways();
            print("%s", secret(this));
        }
    }

    @Command(name = "show", description = "Prints a key's secret. The key admin has all rights.")
    static final class Show extends GatewayAction.Named {
        @Override
        void act() throws IOException {
            print("%s", secret(this));
        }
    }

    @Command(name = "list", description = "Lists the keys' names.")
    static final class ListKeys extends GatewayAction.AtDir {
        @Override
        void act() throws IOException {
            keys(this).secrets().keySet().forEach(name -> print("%s", name));
        }
    }

    @Command(name = "remove", description = "Removes a key. Its buckets stay.")
    static final class Remove extends GatewayAction.Named {
        @Override
        void act() throws IOException {
            var _ = secret(this);
            directory().update(settings -> {
                if (name.equals(S3Keys.rootName(settings))) {
                    throw new CommandFailure("the S3 server needs this key; 'cairn gateway key add --new %s DIR' replaces its secret"
                            .formatted(name));
                }
                keys(this).store(name, "");
            });
            var _ = awaitGateways();
        }
    }
}
