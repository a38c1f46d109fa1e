package dev.cairn.linux;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.NullMarked;

/// Looks users and groups up with getent(1), so that it finds those of LDAP too. Without that program nobody has a name.
@NullMarked
public final class NameService {
    private NameService() {}

    /// @param database passwd or group
    public static Map<Long, String> names(String database, Collection<Long> ids) {
        var names = new HashMap<Long, String>();
        for (var entry : ids.isEmpty() ? List.<String[]>of() : entries(database, ids.stream().map(String::valueOf).toList())) {
            names.put(Long.parseLong(entry[2]), entry[0]);
        }
        return names;
    }

    public static List<String[]> entries(String database, List<String> keys) {
        var command = new ArrayList<>(List.of("timeout", "30", "getent", "--", database));
        command.addAll(keys);
        try (var lines = new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.DISCARD).start().inputReader()) {
            return lines.lines().map(line -> line.split(":")).filter(entry -> entry.length > 2).toList();
        } catch (IOException _) {
            return List.of();
        }
    }
}
