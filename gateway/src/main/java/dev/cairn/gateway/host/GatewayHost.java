package dev.cairn.gateway.host;

import dev.cairn.filesystem.Acls;
import dev.cairn.filesystem.Credentials;
import dev.cairn.gateway.Action;
import dev.cairn.gateway.CredentialId;
import dev.cairn.gateway.DesiredState;
import dev.cairn.gateway.GatewayOperations;
import dev.cairn.gateway.Host;
import dev.cairn.gateway.HostFiles;
import dev.cairn.gateway.LocalAccounts;
import dev.cairn.gateway.SecretStore;
import dev.cairn.linux.HeldFile;
import dev.cairn.linux.Systemctl;
import dev.cairn.proto.GatewaySetup;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.SecureRandom;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.NullMarked;

/// The real machine of a gateway.
@NullMarked
public final class GatewayHost implements Host {
    private static final Path SUPERVISOR_FILE = Path.of("/etc/systemd/system", HostFiles.SUPERVISOR_UNIT);

    private final GatewayDirectory directory;
    private final SystemAccounts accounts = new SystemAccounts();
    private final CtdbSecrets secrets = new CtdbSecrets(accounts);

    public GatewayHost(Path mount) {
        directory = new GatewayDirectory(mount);
    }

    public GatewayOperations operations() {
        return new GatewayOperations(this, new SecureRandom());
    }

    GatewayDirectory directory() {
        return directory;
    }

    @Override
    public DesiredState readDesired() throws IOException {
        return directory.read();
    }

    @Override
    public void locked(Step step) throws IOException {
        directory.locked(step);
    }

    @Override
    public SecretStore readStore(Set<CredentialId.Kind> kinds) throws IOException {
        return secrets.read(kinds);
    }

    @Override
    public Optional<String> readFile(Path file) throws IOException {
        return GatewayFiles.text(file);
    }

    @Override
    public Optional<Path> closedDirectoryAbove(Path path) throws IOException {
        // The server itself reports a path that does not exist.
        for (var dir = (Files.exists(path) ? path.toRealPath() : path).getParent(); dir != null; dir = dir.getParent()) {
            if (Files.isDirectory(dir) && !isSearchableByAll(dir)) {
                return Optional.of(dir);
            }
        }
        return Optional.empty();
    }

    private static boolean isSearchableByAll(Path dir) throws IOException {
        if (!Files.getPosixFilePermissions(dir).containsAll(PosixFilePermissions.fromString("-----x--x"))) {
            return false;
        }
        try (var held = HeldFile.open(dir)) {
            var acl = held.xattrs().get(new String(Acls.ACCESS, StandardCharsets.US_ASCII));
            return acl == null || (Acls.withheldBy(acl) & Credentials.SEARCH) == 0;
        }
    }

    @Override
    public boolean isPublic(Path dir) throws IOException {
        try {
            for (var step = dir; step != null; step = step.getParent()) {
                if (!Files.getPosixFilePermissions(step).contains(PosixFilePermission.OTHERS_EXECUTE)) {
                    return false;
                }
            }
            return true;
        } catch (NoSuchFileException _) {
            return false;
        }
    }

    @Override
    public List<Path> snapshots() throws IOException {
        try (var roots = Files.list(directory.mount().resolve(".snapshots"))) {
            return roots.toList();
        } catch (NoSuchFileException _) {
            // The directory exists only with a snapshot.
            return List.of();
        }
    }

    @Override
    public LocalAccounts accounts() {
        return accounts;
    }

    /// Why CTDB must not start. Without its own configuration, it would run without the cluster lock.
    Optional<String> whyOutdated(GatewaySetup setup) throws IOException {
        var remedy = "; run 'cairn gateway enable %s DIR' there".formatted(setup.getAddress());
        for (var file : HostFiles.of(setup)) {
            if (!HostFiles.isOurs(this, file)) {
                return Optional.of(file + " has been replaced" + remedy);
            }
        }
        return LocalNetwork.has(setup.getPrivateAddress()) ? Optional.empty()
                : Optional.of("it has lost its own address " + setup.getPrivateAddress() + remedy);
    }

    @Override
    public void apply(Action action) throws IOException {
        switch (action) {
            case Action.StartCtdb _ -> GatewayUnits.startCtdb();
            case Action.StartServer(var protocol) -> GatewayUnits.start(protocol, directory);
            case Action.StopServer(var protocol) -> GatewayUnits.stop(List.of(protocol.unit()));
            case Action.ReloadServer(var protocol) -> Systemctl.run("kill", "--kill-who=main", "--signal=HUP", protocol.unit());
            case Action.StopAll _ -> GatewayUnits.stop(HostFiles.UNITS);
            case Action.DropAddress _ -> HostTools.run("sh", "-c", HostFiles.addressRemoval(GatewayFiles.setup().orElseThrow(() ->
                    new NoSuchFileException(HostFiles.SETUP.toString()))));
            case Action.DiscardDatabases _ -> CtdbSecrets.discard();
            case Action.WriteFile(var file, var text, var mode, int uid) -> GatewayFiles.write(file, text, mode, uid);
            case Action.MoveFile(var from, var to) -> Files.move(from, to, StandardCopyOption.REPLACE_EXISTING);
            case Action.DeleteFile(var file) -> Files.deleteIfExists(file);
            case Action.InstallAccounts(var settings) -> SystemAccounts.install(settings);
            case Action.DisplaceUnit(var unit, boolean masks) -> GatewayUnits.displace(unit, masks);
            case Action.RestoreUnit(var unit, boolean starts) -> GatewayUnits.restore(unit, starts);
            case Action.EnableSupervisor(boolean restarts) -> {
                Systemctl.run("enable", HostFiles.SUPERVISOR_UNIT);
                Systemctl.run(restarts ? "restart" : "start", HostFiles.SUPERVISOR_UNIT);
            }
            case Action.DisableSupervisor _ -> {
                if (Files.exists(SUPERVISOR_FILE)) {
                    Systemctl.run("disable", "--now", HostFiles.SUPERVISOR_UNIT);
                }
            }
            case Action.ReloadUnits _ -> Systemctl.run("daemon-reload");
            case Action.SetSecret(var id, var secret) -> secrets.set(id, secret);
            case Action.ImportPasswords(var passwords) -> secrets.importPasswords(passwords);
            case Action.RecordSecret(var id, var credential) -> secrets.record(id, credential);
            case Action.EndSessions(int uid) -> SambaSessions.end(uid);
            case Action.CloseShares(var shares) -> SambaSessions.close(shares);
            case Action.WriteSettings(var settings) -> directory.write(settings);
            case Action.SetVersion(var id, var version) -> directory.setVersion(id, version);
        }
    }
}
