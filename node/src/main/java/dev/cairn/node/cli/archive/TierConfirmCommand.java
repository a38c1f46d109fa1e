package dev.cairn.node.cli.archive;

import dev.cairn.node.cli.DryRun;
import dev.cairn.proto.KeepState;
import dev.cairn.text.Reason;
import dev.cairn.tier.KeepFile;
import dev.cairn.tier.KeepRules;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.TierFile;
import dev.cairn.tier.reclaim.HistorySweep;
import dev.cairn.tier.restore.EarlierVersions;
import dev.cairn.tier.store.Stores;
import java.io.IOException;
import java.time.Instant;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.NullMarked;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

@Command(name = "confirm",
        description = {"Puts a shorter history.keep or deleted.keep in force now.", "",
            "Without this command a shorter time holds after a week. It says what agents will then delete for good."})
@NullMarked
final class TierConfirmCommand extends TierCommand.OfOneTier {
    @Option(names = "--clock", description = "Confirm instead that this machine's clock is right, after it has made a long step.")
    boolean clock;

    @Mixin
    DryRun dryRun = new DryRun();

    @Override
    public void run() throws IOException {
        var tier = tier();
        var policy = tier.policy();
        try (var store = Stores.open(policy.bucket())) {
            var context = tier.open(store);
            try (var _ = context.volume()) {
                var file = new KeepFile(context.state());
                long now = context.nowSeconds();
                var before = file.read(policy, now);
                if (confirm(before, now).equals(before)) {
                    print("confirmed  nothing: %s", clock ? "the clock counts already" : "the policy's times are in force already");
                    return;
                }
                explain(context, before, confirm(before, now));
                if (!dryRun.stops(this)) {
                    file.update(stored -> confirm(KeepRules.follow(KeepRules.observe(stored, now), policy), now), true);
                    HistorySweep.request(context);
                    print("confirmed  agents go by that from now on");
                }
            }
        }
    }

    private KeepState confirm(KeepState state, long nowSeconds) {
        return clock ? KeepRules.confirmClock(state, nowSeconds) : KeepRules.shorten(state, Long.MAX_VALUE);
    }

    private void explain(TierContext context, KeepState before, KeepState after) throws IOException {
        long now = context.nowSeconds();
        if (clock) {
            print("plan       take %s for the present", Instant.ofEpochSecond(now));
        }
        KeepRules.periods(before).forEach((setting, period) -> {
            if (!clock && KeepRules.isPending(period)) {
                print("plan       lower %s from %s to %s", setting, KeepRules.text(period.getInForceSec()),
                        KeepRules.text(period.getWantedSec()));
            }
        });
        var deleted = new AtomicLong();
        context.volume().deleted(0, 0, row -> {
            boolean expires = row.getDeletedSec() <= now - after.getDeleted().getInForceSec();
            deleted.addAndGet(expires && context.tier().copy(TierFile.of(row)) != null ? 1 : 0);
            return expires;
        });
        var versions = EarlierVersions.of(context.catalogue(), (now + 1 - after.getHistory().getInForceSec()) * 1000,
                (_, why) -> print("warning    %s; more may go than is counted", Reason.of(why)));
        print("           agents then delete %s, and %d deleted files can no longer be undeleted", versions, deleted.get());
        if (HistorySweep.last(context.state()).getForgottenSecCount() > 0) {
            print("           what is left of forgotten volumes expires by the same time, and is not counted here");
        }
    }
}
