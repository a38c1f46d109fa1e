package dev.cairn.node.cli.files;

import com.google.gson.JsonObject;
import dev.cairn.node.cli.Cairn;
import dev.cairn.text.Json;
import java.util.Set;
import picocli.CommandLine.Option;

/// The option `-s` of commands that print named values.
final class SingleField {
    @Option(names = {"-s", "--single-field"}, paramLabel = "FIELD", description = "Print the value of this field only.")
    String name;

    /// Prints all values, or the one that was asked for.
    void print(Cairn.Subcommand command, JsonObject values, boolean json) {
        if (name != null) {
            if (!values.has(name)) throw command.usage("unknown field '" + name + "': want one of " + String.join(", ", values.keySet()));
            values.keySet().retainAll(Set.of(name));
        }
        if (json) {
            command.printLines(Json.pretty(values));
        } else if (name != null) {
            command.print("%s", values.get(name).getAsString());
        } else {
            values.asMap().forEach((key, value) -> command.print("%-17s %s", key, value.getAsString()));
        }
    }
}
