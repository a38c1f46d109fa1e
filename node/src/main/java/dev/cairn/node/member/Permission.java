package dev.cairn.node.member;

import dev.cairn.quorum.history.HistoryRule;
import dev.cairn.quorum.history.HistoryText;
import java.util.function.Consumer;
import org.jspecify.annotations.NullMarked;

/// What the operator allows a command that brings disks into the volume.
///
/// @param dryRun the command makes its checks, and changes nothing
/// @param say    hears what the command is about to drop
@NullMarked
public record Permission(HistoryRule.Consent consent, boolean dryRun, Consumer<String> say) {
    public static final Permission NONE = new Permission(HistoryRule.Consent.NONE, false, _ -> {});

    void announce(HistoryRule rule, HistoryRule.Verdict verdict) {
        if (!verdict.givenUp().isEmpty()) {
            say.accept(("%s %s. That history may have overwritten older files, so run 'cairn check DIR' and 'cairn scrub start DIR' "
                    + "afterwards").formatted(dryRun ? "would give up" : "giving up", new HistoryText(rule).others(verdict.givenUp())));
        }
    }
}
