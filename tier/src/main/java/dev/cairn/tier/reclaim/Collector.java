package dev.cairn.tier.reclaim;

import dev.cairn.proto.BatchLine;
import dev.cairn.tier.Batches;
import dev.cairn.tier.Batches.Batch;
import dev.cairn.tier.BucketUsers;
import dev.cairn.tier.Layout;
import dev.cairn.tier.ObjectKeys;
import dev.cairn.tier.PartSums;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.store.StoreException;
import java.io.IOException;
import java.util.ArrayList;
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
        var deletion = new Deletion(batch.loose);
        for (var question = deletion.next(); question != null; question = deletion.next()) {
            deletion.answer(switch (question) {
                case BATCH_IS_OPEN, FILE_NEEDS, SNAPSHOT_NEEDS -> needed(context.tier(), question, deletion.candidates());
                case CATALOGUE_NEEDS -> context.batches().beingReplaced();
                case OTHER_VOLUME_NEEDS -> users.others().isEmpty() ? List.of() : deletion.candidates();
            });
        }
        deletion.later().forEach(batch::putOff);
        delete(batch, deletion.candidates());
    }

    /// Answers the questions about one tier's batches and files. The answer to the others is no.
    List<String> needed(Tier tier, Deletion.Question question, List<String> objects) throws IOException {
        var volume = context.volume();
        var needed = new ArrayList<String>();
        for (var object : objects) {
            boolean yes = switch (question) {
                case BATCH_IS_OPEN -> Batches.exists(volume.state(tier.name()), ObjectKeys.batch(object));
                case FILE_NEEDS -> volume.having(tier.reference(object), _ -> false);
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
        try {
            context.store().delete(objects.stream().flatMap(object -> ObjectKeys.isPack(object) ? Stream.of(object)
                    : Stream.of(PartSums.besides(object), Layout.besides(object), object)).toList());
        } catch (StoreException e) {
            LOG.info("{} objects that no file needs stay for now: {}", objects.size(), e.getMessage());
            if (e.kind() == StoreException.Kind.UNREACHABLE) {
                objects.forEach(batch::putOff);
            }
        }
    }
}
