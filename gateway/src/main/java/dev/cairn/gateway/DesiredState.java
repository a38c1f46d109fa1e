package dev.cairn.gateway;

import dev.cairn.proto.GatewaySettings;
import dev.cairn.proto.GatewaySettingsOrBuilder;
import dev.cairn.proto.GatewaySetup;
import java.util.List;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import org.jspecify.annotations.NullMarked;

/// What the operator wants of all gateways. The volume holds it, so it has no secrets.
///
/// @param settings without the users whom `versions` has removed. A full volume refuses new settings, but takes a new version
@NullMarked
public record DesiredState(GatewaySettings settings, SortedMap<CredentialId, CredentialVersion> versions) {
    public static DesiredState of(GatewaySettings stored, SortedMap<CredentialId, CredentialVersion> versions) {
        var settings = stored.toBuilder();
        new TreeMap<>(stored.getUsersMap()).forEach((name, user) -> {
            var version = versions.get(CredentialId.user(name));
            if (version != null && version.isRemoved()) {
                settings.removeUsers(name).addRetiredIds(user.getUid());
            }
        });
        return new DesiredState(settings.build(), versions);
    }

    CredentialVersion versionOf(CredentialId id) {
        return versions.getOrDefault(id, CredentialVersion.NONE);
    }

    /// Counts the changes of all users, passwords and keys.
    public long credentialChanges() {
        return versions.values().stream().mapToLong(CredentialVersion::number).sum();
    }

    public List<GatewayProtocol> protocols() {
        return GatewayProtocol.of(settings.getServicesMap().keySet());
    }

    public Set<CredentialId.Kind> secretKinds() {
        return GatewayProtocol.secretKinds(protocols());
    }

    String config(GatewayProtocol protocol) {
        return settings.getServicesOrThrow(protocol.word()).getConfig();
    }

    /// The names of the keys that are not removed, whether or not a gateway knows their secrets.
    public List<String> keys() {
        return versions.entrySet().stream().filter(one -> one.getKey().kind() == CredentialId.Kind.KEY && !one.getValue().isRemoved())
                .map(one -> one.getKey().name()).toList();
    }

    List<String> usersWithoutVersion() {
        return settings.getUsersMap().keySet().stream().filter(name -> !versions.containsKey(CredentialId.user(name))).sorted().toList();
    }

    public static boolean isInUse(GatewaySettingsOrBuilder settings) {
        return settings.getMachinesList().stream().anyMatch(GatewaySettings.Machine::getEnabled);
    }

    /// CTDB's number of the machine, or -1.
    static int numberOf(GatewaySettingsOrBuilder settings, String privateAddress) {
        return settings.getMachinesList().stream().map(GatewaySettings.Machine::getPrivateAddress).toList().indexOf(privateAddress);
    }

    /// A machine with a new address gets a new number.
    public static void enable(GatewaySettings.Builder settings, String node, GatewaySetup setup) {
        disable(settings, node);
        int number = numberOf(settings, setup.getPrivateAddress());
        (number < 0 ? settings.addMachinesBuilder() : settings.getMachinesBuilder(number))
                .setNode(node).setPrivateAddress(setup.getPrivateAddress()).setEnabled(true);
        settings.setAddress(setup.getAddress()).setDir(setup.getDir());
    }

    public static void disable(GatewaySettings.Builder settings, String node) {
        settings.getMachinesBuilderList().stream().filter(one -> one.getNode().equals(node)).forEach(one -> one.setEnabled(false));
    }
}
