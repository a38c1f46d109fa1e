package dev.cairn.node.gateway;

import dev.cairn.proto.GatewaySettings;
import dev.cairn.proto.GatewaySettingsOrBuilder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Gives every gateway the same users and groups. They are records of nss-systemd(8) below /run, so /etc/passwd stays the operator's.
@NullMarked
public final class GatewayAccounts {
    public static final String S3_USER = "cairn-s3";
    private static final Path RECORDS = Path.of("/run/userdb");
    private static final String SERVICE = "\"service\":\"dev.cairn\"";
    /// Far above the numbers that useradd(8) chooses.
    private static final int FIRST_ID = 40_000;
    /// A lower group, such as sudo, gives rights on a machine, and may have another number on the next one.
    private static final int SHARED_GROUP_MIN = 1000;
    private static final String USERS = "passwd";
    private static final String GROUPS = "group";

    /// @param gid a user's primary group
    private record Entry(String name, int id, int gid) {}

    private GatewayAccounts() {}

    private static List<Entry> lookUp(String database, Collection<?> keys) throws IOException {
        var command = Stream.concat(Stream.of("getent", "--", database), keys.stream().map(String::valueOf)).toArray(String[]::new);
        return keys.isEmpty() ? List.of() : HostTools.attempt(command).output().lines().map(line -> line.split(":", -1))
                .filter(fields -> fields.length >= 4).map(fields -> new Entry(fields[0], Integer.parseUnsignedInt(fields[2]),
                        database.equals(USERS) ? Integer.parseUnsignedInt(fields[3]) : 0)).toList();
    }

    private static void requireName(String name) throws IOException {
        if (!name.matches("[A-Za-z_][\\w.-]{0,31}")) {
            throw new IOException(name + " cannot name a user or a group; take a letter, and up to 31 letters, digits, dots or dashes");
        }
    }

    /// A user whom this machine knows keeps the numbers and the groups.
    public static void add(GatewaySettings.Builder settings, String name, Optional<Integer> uid) throws IOException {
        requireName(name);
        if (!settings.containsUsers(name)) {
            var known = lookUp(USERS, List.of(name));
            var user = GatewaySettings.User.newBuilder();
            if (known.isEmpty()) {
                if (uid.isEmpty() && !name.equals(S3_USER) && hasPassword(settings, name)) {
                    throw new IOException(name + " has an account on another gateway; run the command there, or give its number by --uid");
                }
                user.setUid(uid.isPresent() ? uid.get() : newId(settings));
                user.setGid(addGroup(settings, name, isFree(settings, user.getUid()) ? Optional.of(user.getUid()) : Optional.empty()));
            } else {
                user.setUid(known.getFirst().id).setGid(known.getFirst().gid);
                for (var group : lookUp(GROUPS, List.of(HostTools.run("id", "-G", name).split(" ", -1)))) {
                    if (group.id >= SHARED_GROUP_MIN) {
                        settings.putGroups(group.name, addGroup(settings, group.name, Optional.empty()));
                        user.addGroups(group.name);
                    }
                }
            }
            settings.putUsers(name, user.build());
        }
        int present = settings.getUsersOrThrow(name).getUid();
        if (uid.isPresent() && uid.get() != present) {
            throw new IOException("the user %s has the number %d already; leave --uid out".formatted(name, present));
        }
    }

    public static void setGroups(GatewaySettings.Builder settings, String user, List<String> groups) throws IOException {
        for (var group : groups) {
            addGroup(settings, group, Optional.empty());
        }
        settings.putUsers(user, settings.getUsersOrThrow(user).toBuilder().clearGroups().addAllGroups(groups).build());
    }

    private static int addGroup(GatewaySettings.Builder settings, String name, Optional<Integer> gid) throws IOException {
        requireName(name);
        if (!settings.containsGroups(name)) {
            var known = lookUp(GROUPS, List.of(name)).stream().map(Entry::id).findFirst();
            if (known.isPresent() && known.get() < SHARED_GROUP_MIN) {
                throw new IOException(name + " is a system group of this machine; choose another name");
            }
            var chosen = known.or(() -> gid);
            settings.putGroups(name, chosen.isPresent() ? chosen.get() : newId(settings));
        }
        return settings.getGroupsOrThrow(name);
    }

    /// A removed user's number is never given out again, because files may still have it.
    private static int newId(GatewaySettings.Builder settings) throws IOException {
        do {
            settings.setLastId(Math.max(FIRST_ID, settings.getLastId() + 1));
        } while (!isFree(settings, settings.getLastId()));
        return settings.getLastId();
    }

    private static boolean isFree(GatewaySettings.Builder settings, int id) throws IOException {
        return !uids(settings).containsValue(id) && !settings.getGroupsMap().containsValue(id)
                && lookUp(USERS, List.of(id)).isEmpty() && lookUp(GROUPS, List.of(id)).isEmpty();
    }

    private static Map<String, Integer> uids(GatewaySettingsOrBuilder settings) {
        return settings.getUsersMap().entrySet().stream().collect(Collectors.toMap(Map.Entry::getKey, user -> user.getValue().getUid()));
    }

    /// Fails if this machine uses one of the names or numbers for somebody else.
    public static void requireNoConflict(GatewaySettingsOrBuilder settings) throws IOException {
        requireNoConflict(USERS, "user", uids(settings));
        requireNoConflict(GROUPS, "group", settings.getGroupsMap());
    }

    private static void requireNoConflict(String database, String kind, Map<String, Integer> ids) throws IOException {
        for (var own : lookUp(database, Stream.<Object>concat(ids.keySet().stream(), ids.values().stream()).toList())) {
            for (var shared : ids.entrySet()) {
                if (own.name.equals(shared.getKey()) != (own.id == shared.getValue())) {
                    throw new IOException(("the gateways' %s %s has the number %d, but this machine has the %1$s %s with the number %d; "
                            + "change that one with %1$smod").formatted(kind, shared.getKey(), shared.getValue(), own.name, own.id));
                }
            }
        }
    }

    /// The users who have an SMB password under this configuration, and whether this machine has their accounts.
    static Map<String, Boolean> smbUsers(Path config) throws IOException {
        return HostTools.standardOutput("pdbedit", "-s", config.toString(), "-L").lines().map(line -> line.split(":", -1))
                .filter(fields -> fields.length >= 3 && fields[1].matches("\\d+"))
                .collect(Collectors.toMap(fields -> fields[0], fields -> !fields[1].equals(Integer.toUnsignedString(-1))));
    }

    private static boolean hasPassword(GatewaySettings.Builder settings, String name) throws IOException {
        return settings.containsServices(GatewayProtocol.SMB.word()) && smbUsers(GatewayProtocol.SMB.runningConfig()).containsKey(name);
    }

    /// The password goes first, because that works on a full volume too.
    public static void remove(GatewaySettings.Builder settings, String name) throws IOException {
        if (hasPassword(settings, name)) {
            HostTools.run("pdbedit", "-s", GatewayProtocol.SMB.runningConfig().toString(), "-x", "-u", name);
        } else if (!settings.containsUsers(name)) {
            throw new IOException("the gateways have no user %s; 'cairn gateway user list DIR' lists them".formatted(name));
        }
        settings.removeUsers(name);
    }

    /// Replaces Cairn's records on this machine.
    static void install(GatewaySettings settings) throws IOException {
        var records = new HashMap<String, String>();
        settings.getGroupsMap().forEach((name, gid) -> List.of(name, gid).forEach(key ->
                records.put(key + ".group", "{\"groupName\":\"%s\",\"gid\":%d,%s}\n".formatted(name, gid, SERVICE))));
        settings.getUsersMap().forEach((name, user) -> {
            List.of(name, user.getUid()).forEach(key -> records.put(key + ".user",
                    "{\"userName\":\"%s\",\"uid\":%d,\"gid\":%d,\"homeDirectory\":\"/nonexistent\",\"shell\":\"/usr/sbin/nologin\",%s}\n"
                            .formatted(name, user.getUid(), user.getGid(), SERVICE)));
            user.getGroupsList().forEach(group -> records.put(name + ":" + group + ".membership", "{" + SERVICE + "}\n"));
        });
        try (var present = Files.newDirectoryStream(Files.createDirectories(RECORDS), Files::isRegularFile)) {
            for (var file : present) {
                if (!records.containsKey(file.getFileName().toString()) && Files.readString(file).contains(SERVICE)) {
                    Files.delete(file);
                }
            }
        }
        for (var record : records.entrySet()) {
            GatewayFiles.write(RECORDS.resolve(record.getKey()), record.getValue(), GatewayFiles.PUBLIC);
        }
    }
}
