package dev.cairn.tier;

import com.typesafe.config.ConfigException;
import com.typesafe.config.ConfigFactory;
import com.typesafe.config.ConfigParseOptions;
import com.typesafe.config.ConfigRenderOptions;
import com.typesafe.config.ConfigSyntax;
import com.typesafe.config.parser.ConfigDocumentFactory;
import dev.cairn.linux.TrustedPath;
import dev.cairn.text.ConfigText;
import dev.cairn.text.Reason;
import dev.cairn.util.AtomicFile;
import java.io.IOException;
import java.nio.file.Files;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.NullMarked;

/// Changes settings of a policy, and keeps the operator's other settings and comments.
@NullMarked
public final class PolicyEditor {
    private PolicyEditor() {}

    /// The change is durable when this returns.
    ///
    /// @param values in JSON, by setting
    /// @param dryRun only checks that the result is a valid policy
    public static void set(TierDirectory tier, Map<String, String> values, boolean dryRun) throws IOException {
        try {
            TrustedPath.requireBelow(tier.home(), tier.policyFile(), held -> {
                var text = with(ConfigText.read(held), values, tier.isStrict());
                if (!dryRun) {
                    AtomicFile.store(held, fresh -> Files.writeString(fresh, text));
                }
                return text;
            });
        } catch (IOException | ConfigException | Policy.Invalid e) {
            throw new IOException("cannot change " + tier.policyFile() + ": "
                    + (e instanceof IOException io ? Reason.of(io) : e.getMessage()), e);
        }
    }

    static String with(String text, Map<String, String> values, boolean strict) {
        var document = ConfigDocumentFactory.parseString(text);
        var plain = new TreeMap<String, String>();
        for (var value : values.entrySet()) {
            // JSON has neither includes nor substitutions.
            var json = ConfigFactory.parseString("{\"value\":" + value.getValue() + "}",
                    ConfigParseOptions.defaults().setSyntax(ConfigSyntax.JSON)).getValue("value").render(ConfigRenderOptions.concise());
            plain.put(value.getKey(), json);
            document = document.withValueText(value.getKey(), json);
        }
        var edited = new StringBuilder(document.render());
        // An included file may set a value later on.
        Policy.parse(edited.toString(), strict).settings().forEach((name, setting) -> {
            if (!plain.getOrDefault(name, setting.json()).equals(setting.json())) {
                edited.append("\n").append(name).append(" = ").append(plain.get(name)).append("\n");
            }
        });
        return edited.toString();
    }
}
