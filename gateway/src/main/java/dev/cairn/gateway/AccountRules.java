package dev.cairn.gateway;

import dev.cairn.proto.GatewaySettings;
import dev.cairn.proto.GatewaySettingsOrBuilder;
import java.io.IOException;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Chooses the numbers of the gateways' users and groups, so that they mean the same on every machine.
@NullMarked
public record AccountRules(GatewaySettings.Builder settings, LocalAccounts local) {
    public static final String S3_USER = "cairn-s3";
    /// Far above the numbers that useradd(8) chooses.
    private static final int FIRST_ID = 40_000;
    /// A lower group, such as sudo, gives rights on a machine, and may have another number on the next one.
    private static final int SHARED_GROUP_MIN = 1000;

    /// @param gid is empty unless the operator has chosen it
    public record Membership(String group, Optional<Integer> gid) {}

    /// Samba takes such names for the same one, and people do.
    static void requireOneSpelling(String kind, String name, Collection<String> present) throws IOException {
        var twin = present.stream().filter(other -> other.equalsIgnoreCase(name) && !other.equals(name)).sorted().findFirst();
        if (twin.isPresent() && !present.contains(name)) {
            throw new IOException("%s differs from the %s %s only by case; use that spelling, or another name"
                    .formatted(name, kind, twin.get()));
        }
    }

    private static void requireName(String name) throws IOException {
        if (!name.matches("[A-Za-z_][\\w.-]{0,31}")) {
            throw new IOException(name + " cannot name a user or a group; take a letter, and up to 31 letters, digits, dots or dashes");
        }
    }

    /// Samba tries these spellings of a name.
    private static List<String> spellings(String name) {
        var lower = name.toLowerCase(Locale.ROOT);
        return List.of(lower, name.toUpperCase(Locale.ROOT), lower.substring(0, 1).toUpperCase(Locale.ROOT) + lower.substring(1));
    }

    private static List<String> names(Collection<String> shared, List<LocalAccounts.Account> own, String except) {
        return Stream.concat(shared.stream(), own.stream().map(LocalAccounts.Account::name).filter(name -> !name.equals(except))).toList();
    }

    /// A user whom this machine knows keeps the numbers and the groups.
    public void add(String name, Optional<Integer> uid) throws IOException {
        requireName(name);
        if (!settings.containsUsers(name)) {
            requireOneSpelling("user", name, names(settings.getUsersMap().keySet(), local.users(spellings(name)), name));
            // This machine may still have the record of a user who has just been removed.
            var known = local.users(List.of(name)).stream().filter(one -> !isLeftOver(one)).findFirst();
            settings.putUsers(name, known.isPresent() ? adopt(known.get()) : create(name, uid));
        }
        int present = settings.getUsersOrThrow(name).getUid();
        if (uid.isPresent() && uid.get() != present) {
            throw new IOException("the user %s has the number %d already; leave --uid out".formatted(name, present));
        }
    }

    private boolean isLeftOver(LocalAccounts.Account account) {
        return account.id() >= FIRST_ID && account.id() <= settings.getLastId() && settings.getRetiredIdsList().contains(account.id());
    }

    private GatewaySettings.User create(String name, Optional<Integer> chosen) throws IOException {
        int uid = chosen.isPresent() ? chosen.get() : newId();
        var owner = uids(settings).entrySet().stream().filter(user -> user.getValue() == uid).findFirst();
        if (owner.isPresent()) {
            throw new IOException("the user %s has the number %d already; choose another one".formatted(owner.get().getKey(), uid));
        }
        return GatewaySettings.User.newBuilder().setUid(uid).setGid(addGroup(name, isFree(uid) ? Optional.of(uid) : Optional.empty()))
                .build();
    }

    private GatewaySettings.User adopt(LocalAccounts.Account known) throws IOException {
        var user = GatewaySettings.User.newBuilder().setUid(known.id()).setGid(known.gid());
        for (var group : local.groupsOf(known.name())) {
            if (group.id() >= SHARED_GROUP_MIN) {
                addGroup(group.name(), Optional.empty());
                user.addGroups(group.name());
            }
        }
        return user.build();
    }

    public void setGroups(String user, List<Membership> groups) throws IOException {
        for (var member : groups) {
            if (member.gid.isPresent() && member.gid.get() < SHARED_GROUP_MIN) {
                throw new IOException("%d is the number of a system group; choose one from %d on"
                        .formatted(member.gid.get(), SHARED_GROUP_MIN));
            }
            int present = addGroup(member.group, member.gid);
            if (member.gid.isPresent() && member.gid.get() != present) {
                throw new IOException("the group %s has the number %d already; give the clients that number"
                        .formatted(member.group, present));
            }
        }
        settings.putUsers(user, settings.getUsersOrThrow(user).toBuilder().clearGroups()
                .addAllGroups(groups.stream().map(Membership::group).distinct().toList()).build());
    }

    private int addGroup(String name, Optional<Integer> gid) throws IOException {
        requireName(name);
        if (!settings.containsGroups(name)) {
            requireOneSpelling("group", name, names(settings.getGroupsMap().keySet(), local.groups(spellings(name)), name));
            var known = local.groups(List.of(name)).stream().map(LocalAccounts.Account::id).findFirst();
            if (known.isPresent() && known.get() < SHARED_GROUP_MIN) {
                throw new IOException(name + " is a system group of this machine; choose another name");
            }
            var chosen = known.or(() -> gid);
            if (chosen.isPresent() && settings.getGroupsMap().containsValue(chosen.get())) {
                throw new IOException("another group than %s has the number %d already; choose another one".formatted(name, chosen.get()));
            }
            settings.putGroups(name, chosen.isPresent() ? chosen.get() : newId());
        }
        return settings.getGroupsOrThrow(name);
    }

    /// A removed user's number is never given out again, because files may still have it.
    private int newId() throws IOException {
        do {
            settings.setLastId(Math.max(FIRST_ID, settings.getLastId() + 1));
        } while (!isFree(settings.getLastId()));
        return settings.getLastId();
    }

    private boolean isFree(int id) throws IOException {
        return !uids(settings).containsValue(id) && !settings.getGroupsMap().containsValue(id) && !settings.getRetiredIdsList().contains(id)
                && local.users(List.of(id)).isEmpty() && local.groups(List.of(id)).isEmpty();
    }

    private static Map<String, Integer> uids(GatewaySettingsOrBuilder settings) {
        return settings.getUsersMap().entrySet().stream().collect(Collectors.toMap(Map.Entry::getKey, user -> user.getValue().getUid()));
    }

    /// Fails if this machine uses one of the names or numbers for somebody else.
    public void requireNoConflict() throws IOException {
        var uids = uids(settings);
        requireNoConflict("user", uids, local.users(keys(uids)).stream().filter(one -> !isLeftOver(one)).toList());
        requireNoConflict("group", settings.getGroupsMap(), local.groups(keys(settings.getGroupsMap())));
    }

    private static List<Object> keys(Map<String, Integer> ids) {
        return Stream.<Object>concat(ids.keySet().stream(), ids.values().stream()).toList();
    }

    private static void requireNoConflict(String kind, Map<String, Integer> ids, List<LocalAccounts.Account> known) throws IOException {
        for (var own : known) {
            for (var shared : ids.entrySet()) {
                if (own.name().equals(shared.getKey()) != (own.id() == shared.getValue())) {
                    throw new IOException(("the gateways' %s %s has the number %d, but this machine has the %1$s %s with the number %d; "
                            + "change that one with %1$smod").formatted(kind, shared.getKey(), shared.getValue(), own.name(), own.id()));
                }
            }
        }
    }
}
