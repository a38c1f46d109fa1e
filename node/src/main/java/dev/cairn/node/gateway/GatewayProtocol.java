package dev.cairn.node.gateway;

import java.nio.file.Path;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// A protocol, and the facts about its server.
@NullMarked
public enum GatewayProtocol {
    SMB("smbd", "smb.conf", "/etc/samba/cairn.conf"),
    NFS("ganesha.nfsd", "ganesha.conf", "/etc/ganesha/cairn.conf"),
    S3("versitygw", "s3.env", "/etc/cairn/s3.env");

    final String program;
    /// The sample, the operator's file in the volume and the server's own file all have this name.
    final String fileName;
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

    public String word() {
        return name().toLowerCase(Locale.ROOT);
    }

    String unit() {
        return "cairn-gateway-" + word() + ".service";
    }

    /// Where the guide for a single gateway puts the configuration.
    Path singleConfig() {
        return Path.of(singleConfig);
    }

    Path runningConfig() {
        return GatewayFiles.RUNTIME.resolve(fileName);
    }

    /// The distribution's own units for this server.
    List<String> packageUnits() {
        return switch (this) {
            case SMB -> List.of("smbd.service", "nmbd.service");
            case NFS -> List.of("nfs-ganesha.service");
            case S3 -> List.of();
        };
    }
}
