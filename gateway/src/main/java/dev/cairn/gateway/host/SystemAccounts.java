package dev.cairn.gateway.host;

import com.google.gson.Gson;
import dev.cairn.gateway.Action;
import dev.cairn.gateway.LocalAccounts;
import dev.cairn.linux.NameService;
import dev.cairn.proto.GatewaySettings;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.NullMarked;

/// The machine's name service. The gateways' accounts are records of nss-systemd(8) below /run, so /etc/passwd stays the operator's.
@NullMarked
final class SystemAccounts implements LocalAccounts {
    private static final Path RECORDS = Path.of("/run/userdb");
    private static final String SERVICE = "dev.cairn";

    private static List<Account> lookUp(String database, Collection<?> keys, boolean hasGid) {
        return keys.isEmpty() ? List.of() : NameService.entries(database, keys.stream().map(String::valueOf).toList()).stream()
                .map(fields -> new Account(fields[0], Integer.parseUnsignedInt(fields[2]),
                        hasGid ? Integer.parseUnsignedInt(fields[3]) : 0)).toList();
    }

    @Override
    public List<Account> users(Collection<?> keys) {
        return lookUp("passwd", keys, true);
    }

    @Override
    public List<Account> groups(Collection<?> keys) {
        return lookUp("group", keys, false);
    }

    @Override
    public List<Account> groupsOf(String user) throws IOException {
        return groups(List.of(HostTools.run("id", "-G", user).split(" ", -1)));
    }

    private static String record(Map<String, Object> fields) {
        var all = new TreeMap<>(fields);
        all.put("service", SERVICE);
        return new Gson().toJson(all) + "\n";
    }

    /// Replaces Cairn's records on this machine.
    static void install(GatewaySettings settings) throws IOException {
        var records = new HashMap<String, String>();
        settings.getGroupsMap().forEach((name, gid) -> List.of(name, gid).forEach(key ->
                records.put(key + ".group", record(Map.of("groupName", name, "gid", gid)))));
        settings.getUsersMap().forEach((name, user) -> {
            List.of(name, user.getUid()).forEach(key -> records.put(key + ".user", record(Map.of("userName", name, "uid", user.getUid(),
                    "gid", user.getGid(), "homeDirectory", "/nonexistent", "shell", "/usr/sbin/nologin"))));
            user.getGroupsList().forEach(group -> records.put(name + ":" + group + ".membership", record(Map.of())));
        });
        try (var present = Files.newDirectoryStream(Files.createDirectories(RECORDS), Files::isRegularFile)) {
            for (var file : present) {
                if (!records.containsKey(file.getFileName().toString())
                        && Files.readString(file).contains("\"service\":\"" + SERVICE + '"')) {
                    Files.delete(file);
                }
            }
        }
        for (var record : records.entrySet()) {
            GatewayFiles.write(RECORDS.resolve(record.getKey()), record.getValue(), Action.WriteFile.PUBLIC);
        }
    }
}
