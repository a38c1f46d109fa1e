package dev.cairn.tier;

import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.HistoryPolicy;
import dev.cairn.tier.store.ObjectStore;
import dev.cairn.tier.store.RestorePoints;
import java.io.IOException;
import java.time.InstantSource;
import java.util.function.Supplier;
import java.util.random.RandomGenerator;

/// What every worker of one agent uses. Workers reach the outside through nothing else, so a test can simulate all of it.
public record TierContext(Volume volume, Tier tier, ObjectStore store, Batches batches, AgentStatus status, InstantSource clock,
        Supplier<HistoryPolicy> history) {
    public static TierContext of(Volume volume, Tier tier, ObjectStore store, InstantSource clock, RandomGenerator random)
            throws IOException {
        return new TierContext(volume, tier, store, new Batches(volume, tier, clock, random), new AgentStatus(),
                clock, () -> HistoryPolicy.NONE);
    }

    public TierContext withHistory(Supplier<HistoryPolicy> policy) {
        return new TierContext(volume, tier, store, batches, status, clock, policy);
    }

    public TierContext withVolume(Volume other) {
        return new TierContext(other, tier, store, batches, status, clock, history);
    }

    public RestorePoints points() throws IOException {
        return new RestorePoints(store, volume.id());
    }

    public Catalogue catalogue() throws IOException {
        return new Catalogue(store, volume.id(), clock, history);
    }

    public TierState state() {
        return volume.state(tier.name());
    }

    public long nowSeconds() {
        return clock.millis() / 1000;
    }
}
