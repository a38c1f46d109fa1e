package dev.cairn.tier.health;

import dev.cairn.proto.TierStanding;
import dev.cairn.text.Ages;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// What can be wrong with a tier's standing, in the same words for a node's conditions and for `cairn tier status`.
@NullMarked
public enum TierFinding {
    BEHIND, UNPROTECTED, VERIFY_OVERDUE, LOCKS_EXPIRING, POINT_OVERDUE;

    public static List<TierFinding> of(TierStanding standing) {
        return Stream.of(values()).filter(finding -> switch (finding) {
            case BEHIND -> standing.getLagSeconds() > standing.getLagLimitSeconds();
            case UNPROTECTED -> standing.getUnprotectedFiles() > 0;
            case VERIFY_OVERDUE -> standing.getVerifyOverdue();
            case LOCKS_EXPIRING -> standing.getLocksExpiring();
            case POINT_OVERDUE -> standing.getPointOverdue();
        }).toList();
    }

    /// The text has no figure of the moment, so that all nodes say the same.
    public String what(String tier, TierStanding standing) {
        return switch (this) {
            case BEHIND -> "changes have been due for more than %s, and tier %s does not have them"
                    .formatted(Ages.text(Duration.ofSeconds(standing.getLagLimitSeconds())), tier);
            case UNPROTECTED -> "some files change during every attempt to copy them to tier " + tier
                    + ", and no recent restore point has them";
            case VERIFY_OVERDUE -> "tier " + tier + " has not been verified for more than twice verify.every";
            case LOCKS_EXPIRING -> "the history of tier " + tier + " is not locked for all of history.keep";
            case POINT_OVERDUE -> "tier " + tier + " has completed no restore point for more than twice history.point-every";
        };
    }

    public String action(String tier) {
        return switch (this) {
            case BEHIND -> "check that an agent runs and makes progress: 'cairn tier run --once " + tier + " DIR' copies, or says why it "
                    + "cannot. For a rare timer or a slow link, raise copy.warn-after";
            case UNPROTECTED -> "'cairn tier status DIR' names them, and 'cairn tier run --once --point " + tier + " DIR' stores them in "
                    + "a restore point. For regular points, history.keep has to be longer than history.point-every";
            case VERIFY_OVERDUE -> "run 'cairn tier verify " + tier + " DIR', which verifies or says why it cannot";
            case LOCKS_EXPIRING -> "'cairn tier run --once " + tier + " DIR' renews the locks, or says why it cannot";
            case POINT_OVERDUE -> "'cairn tier run --once --point " + tier + " DIR' makes one, or says why it cannot";
        };
    }

    /// For a line of a status.
    public static String lagText(TierStanding standing) {
        return standing.getLagSeconds() == 0 ? "no change is overdue"
                : "the oldest uncopied change has been due for " + Ages.text(Duration.ofSeconds(standing.getLagSeconds()));
    }
}
