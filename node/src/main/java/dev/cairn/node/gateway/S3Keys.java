package dev.cairn.node.gateway;

import dev.cairn.proto.GatewaySettingsOrBuilder;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.security.SecureRandom;
import java.util.HexFormat;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Pattern;
import org.jspecify.annotations.NullMarked;

/// The S3 keys, which a persistent database of CTDB keeps on every gateway. No secret appears in a command line.
///
/// @param generation counts the changes
/// @param secrets    by the keys' names
@NullMarked
public record S3Keys(long generation, Map<String, String> secrets) {
    static final S3Keys NONE = new S3Keys(0, Map.of());
    private static final String DATABASE = "cairn.tdb";
    private static final String PREFIX = "s3-key/";
    private static final String GENERATION = "generation";
    private static final Pattern RECORD = Pattern.compile("(?m)^key\\(\\d+\\) = \"(.*)\"\\n(?:.*\\n)*?data\\(\\d+\\) = \"(.*)\"$");
    private static final int SECRET_BYTES = 20;

    public static S3Keys of(GatewaySettingsOrBuilder settings) throws IOException {
        if (!settings.containsServices(GatewayProtocol.S3.word())) {
            return NONE;
        }
        var dump = HostTools.standardOutput("sh", "-c", "ctdb cattdb $0 || { ctdb attach $0 persistent && ctdb cattdb $0; }", DATABASE);
        long generation = 0;
        var secrets = new TreeMap<String, String>();
        for (var record : RECORD.matcher(dump).results().filter(found -> !found.group(2).isEmpty()).toList()) {
            if (record.group(1).equals(GENERATION)) {
                generation = Long.parseLong(record.group(2));
            } else if (record.group(1).startsWith(PREFIX)) {
                secrets.put(record.group(1).substring(PREFIX.length()),
                        new String(HexFormat.of().parseHex(record.group(2)), StandardCharsets.UTF_8));
            }
        }
        return new S3Keys(generation, secrets);
    }

    public static String rootName(GatewaySettingsOrBuilder settings) {
        return ServerConfigs.rootKeyName(settings.getServicesOrThrow(GatewayProtocol.S3.word()).getConfig());
    }

    public static String newSecret() {
        var bytes = new byte[SECRET_BYTES];
        new SecureRandom().nextBytes(bytes);
        return HexFormat.of().formatHex(bytes);
    }

    /// Call this within [GatewayDirectory#update]. An empty secret removes the key.
    public void store(String name, String secret) throws IOException {
        var records = "\"%s%s\" \"%s\"\n\"%s\" \"%d\"\n"
                .formatted(PREFIX, name, HexFormat.of().formatHex(secret.getBytes(StandardCharsets.UTF_8)), GENERATION, generation + 1);
        HostTools.withInput(records, "ctdb", "ptrans", DATABASE).orThrow("ctdb ptrans");
    }
}
