package dev.cairn.node.gateway;

import com.google.gson.JsonObject;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Adds to the operator's configurations what a failover needs, so that no new share or export can lack it. It does no I/O.
@NullMarked
final class ServerConfigs {
    static final String ROOT_SECRET = "ROOT_SECRET_KEY";
    private static final Pattern NFS_TEXT_OR_COMMENT = Pattern.compile("(\"[^\"]*\"|'[^']*')|#.*");

    private ServerConfigs() {}

    /// Without the module `fileid`, Samba knows a file by a device number that differs between the machines.
    static String smb(String config) {
        return "[global]\nnetbios name = CAIRN\nvfs objects = fileid\n"
                + config.replaceAll("\\\\\\R", "").replaceAll("(?im)^[ \\t]*vfs *objects?[ \\t]*=(?!.*\\bfileid\\b).*", "$0 fileid")
                + "\n[global]\nclustering = yes\nfileid:algorithm = fsid\n";
    }

    /// Clients must take each machine's Ganesha for the same server. Lines keep their numbers, for Ganesha's messages.
    static String nfs(String config, Path clientRecords) {
        var text = NFS_TEXT_OR_COMMENT.matcher(config).replaceAll("$1").replaceAll("(?i)\\b(RecoveryRoot|fsid_type)\\s*=[^;]*;", "");
        var block = "(?i)\\bNFSv4\\s*\\{";
        var missing = Stream.of("RecoveryRoot = \"" + clientRecords + "\";", "Server_Scope = cairn;", "Server_Owner = cairn;",
                        "Lease_Lifetime = 20;", "Grace_Period = 30;")
                .filter(setting -> !has(text, "(?i)\\b" + setting.split(" ", 2)[0] + "\\s*=")).collect(Collectors.joining(" "));
        var whole = (has(text, block) ? text : text + "\nNFSv4 {}\n").replaceFirst(block, "$0 " + Matcher.quoteReplacement(missing))
                .replaceAll("(?i)\\bName\\s*=\\s*\"?VFS\"?\\s*;", "$0 fsid_type = Major64;");
        return Stream.of(whole.split("(?i)(?=\\bEXPORT\\s*\\{)", -1)).map(export -> has(export, "(?i)\\bFilesystem_Id\\s*=") ? export
                : export.replaceFirst("(?i)\\bExport_Id\\s*=\\s*(\\d+)\\s*;", "$0 Filesystem_Id = $1.1;")).collect(Collectors.joining());
    }

    /// A setting of any of the servers that ties it to certain addresses.
    static Optional<String> binding(String config) {
        return Pattern.compile("(?im)^[^#;\\n]*?(bind *interfaces *only *= *(yes|true|on|1)|Bind_Addr|(?<=VGW_PORT=)[\\w.]+(?=:))")
                .matcher(config).results().map(found -> found.group(1)).findFirst();
    }

    private static boolean has(String text, String regex) {
        return Pattern.compile(regex).matcher(text).find();
    }

    /// The variables of a file such as `s3.env`.
    static Map<String, String> variables(String config) {
        return Pattern.compile("(?m)^[ \\t]*(\\w+)[ \\t]*=[ \\t]*([\"']?)(.*?)\\2[ \\t]*$").matcher(config).results()
                .collect(Collectors.toMap(line -> line.group(1), line -> line.group(3), (_, later) -> later));
    }

    static String rootKeyName(String config) {
        return variables(config).getOrDefault("ROOT_ACCESS_KEY", "admin");
    }

    /// Turns the `s3.env` of a single gateway into that of a cluster.
    static String sharedS3(String config) {
        return config.replaceAll("(?m)^.*" + ROOT_SECRET + ".*\\R?", "").replaceAll("VGW_PORT=[\\w.]+:", "VGW_PORT=:");
    }

    /// The variables that must not get into the volume, or that would keep keys on one machine.
    static List<String> forbiddenVariables(String config) {
        return variables(config).keySet().stream().filter(name -> has(name, "SECRET|PASS|TOKEN|^VGW_IAM_")).sorted().toList();
    }

    /// The next holder can reset only a connection that has lasted for some seconds, so versitygw must keep its connections.
    static String s3(String config, Map<String, String> keys) {
        var root = rootKeyName(config);
        return "VGW_KEEP_ALIVE=true\n%s\nROOT_ACCESS_KEY=%s\n%s=\"%s\"\nVGW_IAM_DIR=%s\n".formatted(config, root, ROOT_SECRET,
                keys.getOrDefault(root, "").replaceAll("[\"\\\\$`]", "\\\\$0"), GatewayFiles.S3_ACCOUNTS.getParent());
    }

    /// The keys besides that of root, in the format of versitygw. Each may make buckets of its own.
    static String s3Accounts(String config, Map<String, String> keys) {
        var accounts = new JsonObject();
        new TreeMap<>(keys).forEach((name, secret) -> {
            var account = new JsonObject();
            account.addProperty("access", name);
            account.addProperty("secret", secret);
            account.addProperty("role", "userplus");
            accounts.add(name, account);
        });
        accounts.remove(rootKeyName(config));
        return "{\"accessAccounts\":" + accounts + "}\n";
    }
}
