package dev.cairn.node.cli.nodes;

import dev.cairn.gateway.AccountRules;
import dev.cairn.node.cli.Cairn;
import dev.cairn.proto.GatewayUsers;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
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

        @Option(names = "--groups", paramLabel = "GROUP[:GID]", split = ",",
                description = "All further groups of the user. New ones are made, with the number GID if you give it.")
        @Nullable List<String> groups;

        @Mixin
        JsonOption json = new JsonOption();

        @Override
        void act() throws IOException {
            if (uid != null && uid <= 0) {
                throw usage("--uid wants a number above 0");
            }
            var memberships = Optional.ofNullable(groups)
                    .map(all -> all.stream().filter(one -> !one.isEmpty()).map(this::membership).toList());
            requireRunningGateway();
            host().operations().addUser(name, Optional.ofNullable(uid), memberships);
            var _ = awaitGateways();
            printUsers(this, name::equals, json);
        }

        private AccountRules.Membership membership(String text) {
            var parts = text.split(":", 2);
            if (parts.length == 2 && !parts[1].matches("\\d{1,9}")) {
                throw usage("--groups wants a name, or a name and a number as in team:2000, and not " + text);
            }
            return new AccountRules.Membership(parts[0], parts.length == 2 ? Optional.of(Integer.parseInt(parts[1])) : Optional.empty());
        }
    }

    private static void printUsers(GatewayAction action, Predicate<String> wanted, GatewayAction.JsonOption json) throws IOException {
        var settings = action.settings();
        var shown = GatewayUsers.newBuilder();
        new TreeMap<>(settings.getUsersMap()).forEach((name, user) -> {
            if (wanted.test(name)) {
                var row = shown.addUsersBuilder().setName(name).setUid(user.getUid()).setGid(user.getGid());
                user.getGroupsList().forEach(group -> row.addGroupsBuilder().setName(group).setGid(settings.getGroupsOrDefault(group, 0)));
            }
        });
        if (json.isSet) {
            action.json(shown);
            return;
        }
        shown.getUsersList().forEach(user -> action.print("%s uid=%d gid=%d groups=%s", user.getName(), user.getUid(), user.getGid(),
                user.getGroupsList().stream().map(GatewayUsers.Group::getName).collect(Collectors.joining(","))));
    }

    @Command(name = "list", description = "Lists the users, with their numbers and groups.")
    static final class ListUsers extends GatewayAction.AtDir {
        @Option(names = "--groups", description = "List the groups instead, with their numbers and members, as lines of /etc/group.")
        boolean listsGroups;

        @Mixin
        JsonOption json = new JsonOption();

        @Override
        void act() throws IOException {
            if (!listsGroups || json.isSet) {
                printUsers(this, _ -> true, json);
                return;
            }
            var settings = settings();
            new TreeMap<>(settings.getGroupsMap()).forEach((group, gid) -> print("%s:x:%d:%s", group, gid, settings.getUsersMap().entrySet()
                    .stream().filter(user -> user.getValue().getGroupsList().contains(group)).map(Map.Entry::getKey).sorted()
                    .collect(Collectors.joining(","))));
        }
    }

    @Command(name = "remove", description = "Removes a user and the SMB password, and ends the user's SMB sessions. The files stay.")
    static final class Remove extends GatewayAction.Named {
        @Override
        void act() throws IOException {
            requireRunningGateway();
            host().operations().removeUser(name).forEach(progress()::warn);
            var _ = awaitGateways();
        }
    }
}
