package dev.cairn.tier;

import com.typesafe.config.ConfigException;
import com.typesafe.config.ConfigUtil;
import com.typesafe.config.parser.ConfigDocumentFactory;
import dev.cairn.block.AtomicFile;
import dev.cairn.linux.TrustedPath;
import dev.cairn.text.ConfigText;
import dev.cairn.text.Reason;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/// Makes a policy name another key file, and keeps the operator's other settings and comments.
public final class PolicyKey {
    private PolicyKey() {}

    /// The change is durable when this returns, because the old key stops working next.
    ///
    /// @param policyFile `.cairn/tiers/TIER/policy.conf`
    public static void set(Path policyFile, Path keyFile) throws IOException {
        try {
            TrustedPath.requireBelow(policyFile.getParent().getParent().getParent(), policyFile, held -> {
                replace(held, withKey(ConfigText.read(held), keyFile));
                return null;
            });
        } catch (IOException e) {
            throw new IOException("cannot change " + policyFile + " (" + Reason.of(e) + "): both keys work until you run this again", e);
        }
    }

    static String withKey(String text, Path keyFile) throws IOException {
        var value = ConfigUtil.quoteString(keyFile.toString());
        try {
            var edited = ConfigDocumentFactory.parseString(text).withValueText("bucket.key", value).render();
            // An included file may set the key later on.
            return Policy.parse(edited, false).bucket().key().equals(keyFile.toString()) ? edited : text + "\nbucket.key = " + value + "\n";
        } catch (ConfigException | Policy.Invalid e) {
            throw new IOException(e.getMessage(), e);
        }
    }

    private static void replace(Path file, String text) throws IOException {
        AtomicFile.store(file, fresh -> Files.writeString(fresh, text));
    }
}
