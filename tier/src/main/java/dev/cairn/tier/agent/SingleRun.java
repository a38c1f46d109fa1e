package dev.cairn.tier.agent;

import dev.cairn.tier.Batches;
import dev.cairn.tier.Policy;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.verify.Verifier;
import java.io.IOException;
import java.time.Duration;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// What an agent that runs once owes to its exit code: it tries again what was put off, waits for other agents, and names what is left.
final class SingleRun {
    private static final Logger LOG = LoggerFactory.getLogger(SingleRun.class);
    /// A nightly timer must find the previous run ended. The next run resumes the verification.
    private static final Duration VERIFY_UNTIL = Duration.ofHours(12);

    private final TierContext context;
    private final long beganSeconds;
    private boolean toldOfWait;

    SingleRun(TierContext context) throws IOException {
        this.context = context;
        beganSeconds = context.nowSeconds();
        context.batches().beginSingleRun();
    }

    /// Call it when this agent has no batch, and can get none.
    boolean othersWork() throws IOException {
        var held = context.batches().due();
        if (!held.isEmpty() && !toldOfWait) {
            toldOfWait = true;
            LOG.info("waiting for {} batches that other agents work on", held.size());
        }
        return !held.isEmpty();
    }

    /// A new tier is first verified after one interval, so that its first runs only copy.
    ///
    /// @param every null if the policy wants no verification
    boolean mayVerify(Duration every) throws IOException {
        if (every == null || context.nowSeconds() - beganSeconds >= VERIFY_UNTIL.toSeconds()) {
            return false;
        }
        long verified = Verifier.last(context.volume(), context.tier()).getFinishedSec();
        return Math.abs(beganSeconds - (verified != 0 ? verified : context.state().createdSeconds(Batches.PLACE))) >= every.toSeconds()
                && (verified < beganSeconds || verified > context.nowSeconds());
    }

    /// @param releaseRefusal null if every file that was due has been released
    void requireAllDone(Policy.Copying wanted, String releaseRefusal) throws IOException {
        var volume = context.volume();
        var tier = context.tier();
        if (context.batches().lastFailure() != null) {
            throw notCopied(context.batches().lastFailure());
        }
        context.batches().putOff(change -> {
            var file = volume.file(change.getIno());
            var name = file == null ? null : Batches.name(volume, change);
            if (name != null && tier.lacksCopy(file) && wanted.wants(name.path(), file.size(), file.project())
                    && file.changedSeconds() <= beganSeconds - wanted.after().toSeconds()) {
                throw notCopied("another agent has put " + volume.path(file.ino()) + " off");
            }
        });
        volume.having(tier.damaged(), ino -> {
            var file = volume.file(ino);
            if (file != null && file.links() > 0 && file.size() > 0 && tier.damage(file) != null
                    && (!file.hasOffline() || !file.suppliers(file.version()).isEmpty())) {
                throw notCopied("the bad copy of " + volume.path(ino) + " is not replaced yet (" + tier.damage(file).why() + ")");
            }
            return true;
        });
        if (releaseRefusal != null) {
            throw new IOException("not all files were released: " + releaseRefusal);
        }
    }

    private static IOException notCopied(String why) {
        return new IOException("not all files were copied: " + why + "; the next run tries again");
    }
}
