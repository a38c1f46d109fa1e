package dev.cairn.tier.reclaim;

import dev.cairn.proto.BatchLine;
import dev.cairn.tier.Batches;
import dev.cairn.tier.Batches.Batch;
import dev.cairn.tier.BucketUsers;
import dev.cairn.tier.Layout;
import dev.cairn.tier.PartSums;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.store.ObjectKeys;
import dev.cairn.tier.store.StoreException;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The only place that deletes contents from a store. It answers the questions of a [Deletion].
public record Collector(TierContext context) {
    private static final Logger LOG = LoggerFactory.getLogger(Collector.class);

    /// Deletes those loose objects of a batch that nobody needs. The catalogue must know all that the batch has done.
    public void deleteUnused(Batch batch, BucketUsers users) throws IOException {
        if (batch.loose.isEmpty()) {
            return;
        }
        batch.append(List.of(BatchLine.newBuilder().setCatalogued(true).build()));
        var deletion = ask(batch.loose, List.of(context.tier()), users);
        deletion.later().forEach(batch::putOff);
        if (context.history().get().keeps()) {
            // The policy has changed since the batch looked at it.
            return;
        }
        delete(batch, deletion.candidates());
    }

    /// Leaves the question about other volumes to the caller.
    Deletion askVolume(Collection<String> objects) throws IOException {
        return ask(objects, context.volume().tiers(), null);
    }

    Deletion ask(Collection<String> objects, List<Tier> tiers, BucketUsers users) throws IOException {
        var deletion = new Deletion(objects);
        for (var question = deletion.next(); question != null; question = deletion.next()) {
            deletion.answer(switch (question) {
                case BATCH_IS_OPEN, FILE_NEEDS, SNAPSHOT_NEEDS, RESTORED_FILE_NEEDS -> needed(tiers, question, deletion.candidates());
                case CATALOGUE_NEEDS -> context.batches().beingReplaced();
                case OTHER_VOLUME_NEEDS -> users == null || users.others().isEmpty() ? List.of() : deletion.candidates();
            });
        }
        return deletion;
    }

    List<String> needed(List<Tier> tiers, Deletion.Question question, List<String> objects) throws IOException {
        var needed = new ArrayList<String>();
        for (var tier : tiers) {
            needed.addAll(needed(tier, question, objects));
        }
        return needed;
    }

    /// Answers the questions about one tier's batches and files. The answer to the others is no.
    private List<String> needed(Tier tier, Deletion.Question question, List<String> objects) throws IOException {
        var volume = context.volume();
        var needed = new ArrayList<String>();
        for (var object : objects) {
            boolean yes = switch (question) {
                case BATCH_IS_OPEN -> Batches.exists(volume.state(tier.name()), ObjectKeys.batch(object));
                case FILE_NEEDS, RESTORED_FILE_NEEDS -> volume.having(tier.reference(object), _ -> false);
                case SNAPSHOT_NEEDS -> volume.isInSnapshot(tier.reference(object));
                case CATALOGUE_NEEDS, OTHER_VOLUME_NEEDS -> false;
            };
            if (yes) {
                needed.add(object);
            }
        }
        return needed;
    }

    /// Credentials that may not delete and locked objects are usual in archives. Such objects stay, and the weekly sweep tries again.
    public void delete(Batch batch, List<String> objects) {
        if (!delete(objects)) {
            objects.forEach(batch::putOff);
        }
    }

    void deleteOrFail(List<String> objects) throws StoreException {
        context.store().delete(objects.stream().flatMap(object -> !object.startsWith(ObjectKeys.FILES) ? Stream.of(object)
                : Stream.of(PartSums.besides(object), Layout.besides(object), object)).toList());
    }

    /// Returns false if the store is away.
    boolean delete(List<String> objects) {
        try {
            deleteOrFail(objects);
            return true;
        } catch (StoreException e) {
            LOG.info("{} objects that no file needs stay for now: {}", objects.size(), e.getMessage());
            return e.kind() != StoreException.Kind.UNREACHABLE;
        }
    }
}
