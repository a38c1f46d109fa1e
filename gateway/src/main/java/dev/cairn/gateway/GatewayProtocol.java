package dev.cairn.gateway;

import java.nio.file.Path;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// A protocol, and the facts about its server.
@NullMarked
public enum GatewayProtocol {
    SMB("smbd", "smb.conf", "/etc/samba/cairn.conf"),
    NFS("ganesha.nfsd", "ganesha.conf", "/etc/ganesha/cairn.conf"),
    S3("versitygw", "s3.env", "/etc/cairn/s3.env");

    public final String program;
    /// The sample, the operator's file in the volume and the server's own file all have this name.
    public final String fileName;
    private final String singleConfig;

    GatewayProtocol(String program, String fileName, String singleConfig) {
        this.program = program;
        this.fileName = fileName;
        this.singleConfig = singleConfig;
    }

    /// Leaves out the protocols of later versions.
    public static List<GatewayProtocol> of(Collection<String> words) {
        return Stream.of(values()).filter(protocol -> words.contains(protocol.word())).toList();
    }

    static Set<CredentialId.Kind> secretKinds(Collection<GatewayProtocol> protocols) {
        return protocols.stream().flatMap(protocol -> switch (protocol) {
            case SMB -> Stream.of(CredentialId.Kind.PASSWORD);
            case NFS -> Stream.empty();
            case S3 -> Stream.of(CredentialId.Kind.KEY);
        }).collect(Collectors.toCollection(TreeSet::new));
    }

    public ServerConfig read(String config) {
        return switch (this) {
            case SMB -> new SambaConfig(config);
            case NFS -> new GaneshaConfig(config);
            case S3 -> new S3Config(config);
        };
    }

    public String word() {
        return name().toLowerCase(Locale.ROOT);
    }

    public String unit() {
        return "cairn-gateway-" + word() + ".service";
    }

    /// Where the guide for a single gateway puts the configuration.
    public Path singleConfig() {
        return Path.of(singleConfig);
    }

    public Path runningConfig() {
        return HostFiles.RUNTIME.resolve(fileName);
    }

    /// The distribution's own units for this server.
    public List<String> packageUnits() {
        return switch (this) {
            case SMB -> List.of("smbd.service", "nmbd.service");
            case NFS -> List.of("nfs-ganesha.service");
            case S3 -> List.of();
        };
    }
}
