package dev.cairn.node.cli.files;

import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.text.Numbers;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/// Names of users and groups, from wherever this machine has them: getent(1) asks as libc does. Who has none is a number.
final class Owners {
    private Owners() {}

    static Map<Long, String> names(String database, Collection<Long> ids) {
        var names = new HashMap<Long, String>();
        for (var entry : ids.isEmpty() ? List.<String[]>of() : entries(database, ids.stream().map(String::valueOf).toList()))
            names.put(Long.parseLong(entry[2]), entry[0]);
        return names;
    }

    static long id(String database, String nameOrNumber) {
        if (nameOrNumber.matches("[0-9]{1,19}")) return Long.parseLong(nameOrNumber);
        return entries(database, List.of(nameOrNumber)).stream().findFirst().map(entry -> Long.parseLong(entry[2]))
                .orElseThrow(() -> new CommandFailure("there is no '" + nameOrNumber + "' among this machine's " + (database.equals("passwd") ? "users" : "groups")));
    }

    static long project(Cairn.Subcommand command, String text) {
        return command.parsed(() -> Numbers.unsigned(text), _ -> "'" + text + "' is not a project: want its number");
    }

    private static List<String[]> entries(String database, List<String> keys) {
        var command = new ArrayList<>(List.of("getent", database));
        command.addAll(keys);
        try {
            var process = new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.DISCARD).start();
            try (var lines = process.inputReader()) {
                return lines.lines().map(line -> line.split(":")).filter(entry -> entry.length > 2).toList();
            }
        } catch (IOException e) {
            return List.of();
        }
    }
}
