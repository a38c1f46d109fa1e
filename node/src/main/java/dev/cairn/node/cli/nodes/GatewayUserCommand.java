package dev.cairn.node.cli.nodes;

import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.gateway.GatewayAccounts;
import dev.cairn.proto.GatewaySettings;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

@NullMarked
@Command(name = "user", synopsisSubcommandLabel = "ACTION",
        subcommands = {GatewayUserCommand.Add.class, GatewayUserCommand.ListUsers.class, GatewayUserCommand.Remove.class},
        description = "Adds, lists and removes the accounts that all gateways have.")
final class GatewayUserCommand extends Cairn.Group {
    @Command(name = "add", description = {"Adds a user on all gateways, or changes a user's groups.", "",
        "A user whom this machine knows keeps the numbers and the groups. 'smbpasswd -a NAME' on any gateway then sets the password."})
    static final class Add extends GatewayAction.Named {
        @Option(names = "--uid", paramLabel = "NUMBER", description = "The user's number, such as that on the NFS clients.")
        @Nullable Integer uid;

        @Option(names = "--groups", paramLabel = "GROUP", split = ",", description = "All further groups of the user. New ones are made.")
        @Nullable List<String> groups;

        @Override
        void act() throws IOException {
            if (uid != null && uid <= 0) {
                throw usage("--uid wants a number above 0");
            }
            requireRunningGateway();
            directory().update(settings -> {
                GatewayAccounts.add(settings, name, Optional.ofNullable(uid));
                if (groups != null) {
                    GatewayAccounts.setGroups(settings, name, groups.stream().filter(group -> !group.isEmpty()).distinct().toList());
                }
                GatewayAccounts.requireNoConflict(settings);
            });
            var _ = awaitGateways();
            print("%s", line(name, directory().read().getUsersOrThrow(name)));
        }
    }

    private static String line(String name, GatewaySettings.User user) {
        return "%s uid=%d gid=%d groups=%s".formatted(name, user.getUid(), user.getGid(), String.join(",", user.getGroupsList()));
    }

    @Command(name = "list", description = "Lists the users, with their numbers and groups.")
    static final class ListUsers extends GatewayAction.AtDir {
        @Override
        void act() throws IOException {
            new TreeMap<>(directory().read().getUsersMap()).forEach((name, user) -> print("%s", line(name, user)));
        }
    }

    @Command(name = "remove", description = "Removes a user and the SMB password. The user's files stay, and so do open sessions.")
    static final class Remove extends GatewayAction.Named {
        @Override
        void act() throws IOException {
            requireRunningGateway();
            if (name.equals(GatewayAccounts.S3_USER)) {
                throw new CommandFailure("the S3 server runs as %s, so that user stays".formatted(name));
            }
            directory().update(settings -> GatewayAccounts.remove(settings, name));
            var _ = awaitGateways();
        }
    }
}
