package dev.cairn.tier.agent;

import dev.cairn.text.Reason;
import dev.cairn.tier.AgentStatus.Task;
import dev.cairn.tier.AgentStatus;
import dev.cairn.tier.PartSums;
import dev.cairn.tier.Policy;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.TierDirectory;
import dev.cairn.tier.stage.Fetcher;
import dev.cairn.tier.stage.StageCore;
import dev.cairn.tier.store.ObjectStore;
import dev.cairn.tier.store.Places;
import dev.cairn.tier.verify.Verifier;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.attribute.FileTime;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;

/// An agent of one tier: it copies files to the store, frees their blocks when room is needed, and brings contents back for readers.
/// Any number of agents may run. Nothing is lost when one is killed at any moment, so that is how it ends.
public final class Agent {
    /// @param copying batches that are copied at once
    /// @param staging parts that are fetched at once
    /// @param ahead   the most that is fetched ahead of a sequential reader, in bytes
    public record Settings(int copying, int staging, long ahead) {
        public static final Settings DEFAULT = new Settings(4, 8, 1L << 30);
    }

    private final TierDirectory dir;
    private final TierContext context;
    private final Settings settings;
    /// By tier, its `release.copies` as last read.
    private final Map<String, Integer> copies = new HashMap<>();
    private long copiesReadSeconds;
    /// How many of the other tiers repeat the store of a third one. The releaser sees only those that share its own store.
    private int twins;
    private Policy policy;
    private FileTime policyRead = FileTime.fromMillis(0);

    public Agent(TierDirectory dir, ObjectStore store, Settings settings) throws IOException {
        this.dir = dir;
        this.settings = settings;
        policy = dir.policy();
        dir.pin(dir.tier());
        context = dir.open(store);
    }

    public AgentStatus status() {
        return context.status();
    }

    /// Runs until the mount or the tier is gone, which is an exception.
    ///
    /// @param once return when everything that is due has been copied and released. Readers are served until the process ends
    public void run(boolean once) throws IOException, InterruptedException {
        var jobs = new Jobs(context, () -> policy().withCopies(copiesWanted()), once, Verifier::sleep);
        var actors = new Actors();
        var schedule = actors.spawn("schedule", new Schedule(settings.copying, once, System.nanoTime()), jobs);
        var fetcher = new Fetcher(context, new SecureRandom().nextLong() | 1, () -> policy().release(),
                () -> schedule.accept(new Schedule.ReadersWait()));
        actors.spawn("stage", new StageCore(settings.staging, Math.toIntExact(settings.ahead / PartSums.PART_BYTES)), fetcher);
        actors.failure().whenComplete((_, _) -> fetcher.close());
        try {
            CompletableFuture.anyOf(actors.failure(), jobs.finished()).get();
        } catch (ExecutionException e) {
            if (e.getCause() instanceof IOException io) {
                throw io;
            }
            throw new IllegalStateException(e.getCause());
        }
    }

    /// Any tier's agent could release a file, so the highest `release.copies` of the volume holds for all. A policy that has never been
    /// readable may ask for two.
    private synchronized int copiesWanted() {
        if (Math.abs(context.nowSeconds() - copiesReadSeconds) >= 10) {
            try {
                var tiers = TierDirectory.all(dir.path());
                copies.keySet().retainAll(tiers.stream().map(TierDirectory::name).toList());
                var places = new ArrayList<String>();
                for (var tier : tiers) {
                    try {
                        var read = tier.policy();
                        copies.put(tier.name(), read.release().copies());
                        places.add(Places.of(read.bucket()));
                    } catch (IOException reportedByThatTier) {
                        copies.putIfAbsent(tier.name(), 2);
                    }
                }
                places.removeIf(Places.of(policy.bucket())::equals);
                twins = places.size() - Set.copyOf(places).size();
                copiesReadSeconds = context.nowSeconds();
            } catch (IOException e) {
                context.status().fails(Task.POLICY, e);
                copies.putIfAbsent("", 2);
            }
        }
        int wanted = copies.values().stream().reduce(1, Math::max);
        return wanted > 2 ? wanted + twins : wanted;
    }

    /// As the file says it now. A mistake in a new text is reported, and the old text holds.
    private synchronized Policy policy() {
        try {
            var changed = Files.getLastModifiedTime(dir.policyFile());
            if (!changed.equals(policyRead)) {
                var read = dir.policy();
                dir.requireIndex(read, context.tier());
                policy = read;
                // Only now: a chmod that makes a refused policy safe leaves its time as it is.
                policyRead = changed;
            }
            context.status().works(Task.POLICY);
        } catch (IOException e) {
            context.status().fails(Task.POLICY, Reason.of(e) + "; the previous policy stays in force");
        }
        return policy;
    }
}
