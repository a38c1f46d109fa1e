package dev.cairn.node.notify;

import static java.nio.charset.StandardCharsets.UTF_8;

import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.Setting;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.proto.SharedEvent;
import dev.cairn.text.Reason;
import java.io.IOException;
import java.io.StringReader;
import java.io.StringWriter;
import java.nio.file.Files;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.ThreadLocalRandom;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Makes events of settings that live in files, which any editor can change. It compares them with those that the node saw last.
@NullMarked
public final class KnownSettings {
    private static final Logger LOG = LoggerFactory.getLogger(KnownSettings.class);
    /// These decide who is warned, who has access, and what survives a crash.
    private static final List<Setting> PROTECTIVE = List.of(Setting.NOTIFY, Setting.FENCE, Setting.HTTP_ADDRESS, Setting.ALLOW_OTHER,
            Setting.ACL, Setting.LOCAL_LOCKS, Setting.FLAGS);
    /// A command line may have a password.
    private static final List<Setting> PRIVATE = List.of(Setting.NOTIFY, Setting.FENCE);
    private static final String OFF = "off";

    private final StateDirectory state;
    private final String file;
    private @Nullable Map<String, String> known;

    private KnownSettings(StateDirectory state, String file) {
        this.state = state;
        this.file = file;
    }

    public static KnownSettings ofTiers(StateDirectory state) {
        return new KnownSettings(state, "known-tiers");
    }

    /// What has changed since the node's last start or restart.
    static List<SharedEvent> ofNode(StateDirectory state, NodeConfig config, String node) {
        var values = config.values();
        var now = new TreeMap<String, String>();
        for (var setting : PROTECTIVE) {
            var value = values.get(setting.key);
            if (PRIVATE.contains(setting)) {
                now.put(setting.key, value == null ? OFF : Long.toHexString(hash(value.toString())));
            } else if (value != null) {
                now.put(setting.key, value.toString());
            }
        }
        var before = new KnownSettings(state, "known-options").replace(now);
        var events = new ArrayList<SharedEvent>();
        for (var setting : PROTECTIVE) {
            var former = before.get(setting.key);
            var value = now.get(setting.key);
            if (former != null && value != null && !former.equals(value)) {
                var change = !PRIVATE.contains(setting) ? "went from %s to %s".formatted(former, value)
                        : value.equals(OFF) ? "was turned off" : former.equals(OFF) ? "was turned on" : "was changed";
                events.add(SharedEventFile.event(ThreadLocalRandom.current().nextLong(), "options of " + node,
                        "the setting %s of %s %s".formatted(setting.key, node, change), Instant.now()));
            }
        }
        return events;
    }

    /// Every node sees the same change, so an event's id follows from the change.
    ///
    /// @param versions by the tier's name, a text that changes with its policy and never returns
    public List<SharedEvent> observePolicies(Map<String, String> versions) {
        var events = new ArrayList<SharedEvent>();
        replace(versions).forEach((tier, former) -> {
            var version = versions.get(tier);
            if (!former.equals(version)) {
                events.add(SharedEventFile.event(hash(tier + " " + (version == null ? "after " + former : version)), "policy of " + tier,
                        "the policy of tier %s was %s".formatted(tier, version == null ? "removed" : "edited"), Instant.now()));
            }
        });
        return events;
    }

    private static long hash(String text) {
        return UUID.nameUUIDFromBytes(text.getBytes(UTF_8)).getLeastSignificantBits();
    }

    /// Returns the former values.
    private Map<String, String> replace(Map<String, String> now) {
        var before = known == null ? read() : known;
        known = now;
        if (!before.equals(now)) {
            var properties = new Properties();
            properties.putAll(now);
            try (var text = new StringWriter()) {
                properties.store(text, null);
                state.store(file, text.toString());
            } catch (IOException e) {
                LOG.warn("cannot write {} ({}); the next start may repeat an event", state.dir().resolve(file), Reason.of(e));
            }
        }
        return before;
    }

    private Map<String, String> read() {
        var path = state.dir().resolve(file);
        var properties = new Properties();
        try {
            properties.load(new StringReader(Files.exists(path) ? Files.readString(path) : ""));
        } catch (IOException | IllegalArgumentException e) {
            LOG.warn("cannot read {} ({}); a change since the last start is missing from the events", path, e.getMessage());
        }
        var values = new TreeMap<String, String>();
        properties.stringPropertyNames().forEach(key -> values.put(key, properties.getProperty(key)));
        return values;
    }
}
