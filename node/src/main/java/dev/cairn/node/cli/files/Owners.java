package dev.cairn.node.cli.files;

import dev.cairn.linux.NameService;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.text.Numbers;
import java.util.List;

/// Names of users and groups, from wherever this machine has them: getent(1) asks as libc does. Who has none is a number.
final class Owners {
    private Owners() {}

    static long id(String database, String nameOrNumber) {
        if (nameOrNumber.matches("[0-9]{1,19}")) return Long.parseLong(nameOrNumber);
        return NameService.entries(database, List.of(nameOrNumber)).stream().findFirst().map(entry -> Long.parseLong(entry[2]))
                .orElseThrow(() -> new CommandFailure("there is no '" + nameOrNumber + "' among this machine's " + (database.equals("passwd") ? "users" : "groups")));
    }

    static long project(Cairn.Subcommand command, String text) {
        return command.parsed(() -> Numbers.unsigned(text), _ -> "'" + text + "' is not a project: want its number");
    }
}
