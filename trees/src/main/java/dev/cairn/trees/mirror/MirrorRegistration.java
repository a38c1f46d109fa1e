package dev.cairn.trees.mirror;

import dev.cairn.linux.HeldFile;
import dev.cairn.linux.ProcFiles;
import dev.cairn.proto.MirrorRecord;
import dev.cairn.trees.tree.TreePaths;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.Objects;
import java.util.concurrent.ThreadLocalRandom;
import org.jspecify.annotations.NullMarked;

/// Puts a pull's options into the mirror's record, and refuses a mirror that does not fit beside the volume's other mirrors.
@NullMarked
final class MirrorRegistration {
    private static final MirrorRecord DEFAULTS =
            MirrorRecord.newBuilder().setWarnAfterSec(Duration.ofDays(1).toSeconds()).setKeepLast(24).setKeepDaily(30).build();

    private final MirrorTarget target;
    private final MirrorVolume volume;
    private final Pull.Options options;

    MirrorRegistration(MirrorTarget target, Pull.Options options) {
        this.target = target;
        this.options = options;
        volume = target.volume;
    }

    /// An operator may mistype the directory, and so reach another mirror. The command's counts of snapshots and its failure then do not
    /// belong to that mirror.
    boolean namesThisMirror() {
        return options.source().toString().equals(target.record().getSource())
                && (options.name() == null || options.name().equals(target.record().getName()));
    }

    /// Returns the record with the limits that the options set, and saves nothing.
    MirrorRecord.Builder withOptions() {
        var known = target.record().getKeepLast() == 0 ? DEFAULTS : target.record();
        return target.record().toBuilder()
                .setWarnAfterSec(options.warnAfter() == null ? known.getWarnAfterSec() : options.warnAfter().toSeconds())
                .setKeepLast(Objects.requireNonNullElse(options.keepLast(), known.getKeepLast()))
                .setKeepDaily(Objects.requireNonNullElse(options.keepDaily(), known.getKeepDaily()));
    }

    void save() throws IOException {
        var record = withOptions();
        if (record.getName().isEmpty()) {
            record.setName(newName()).setSinceSec(Instant.now().getEpochSecond()).setSource(options.source().toString());
        }
        if (options.name() != null && !options.name().equals(record.getName())) {
            if (record.hasHeld() && !options.resync()) {
                throw new IOException("this mirror's name is " + record.getName() + ": leave --name out");
            }
            record.setName(options.name());
        }
        if (!record.getName().equals(target.record().getName())) {
            record.setFirstNr(volume.newestSnapshotNr() + 1);
        }
        requireSeparate(record.getName(), record.getKeepLast() + record.getKeepDaily());
        // A plan renames staged files into the directory, and a rename cannot cross the border of a project.
        try (var staging = HeldFile.open(target.staging.dir)) {
            target.setProject(staging.status().ino(), target.project());
        }
        target.save(record.build());
    }

    /// One machine may have several mirrors, so the host's name gets a random suffix.
    private static String newName() {
        var host = ProcFiles.hostName().replaceAll("\\..*|^[^A-Za-z0-9]+|[^A-Za-z0-9-]", "");
        return "%.24s-%04x".formatted(host.isEmpty() ? "host" : host, ThreadLocalRandom.current().nextInt(1 << 16));
    }

    private void requireSeparate(String name, int keptSnapshots) throws IOException {
        int available = MirrorRules.KEPT_SNAPSHOTS_MAX;
        for (var other : volume.records()) {
            if (!MirrorRules.isTarget(other) || other.getDir() == target.record().getDir()) {
                continue;
            }
            // A mirror that is promoted or has lost its directory still has its name, but makes no more snapshots.
            var path = MirrorPhases.isPromoted(other) ? null : MirrorTarget.pathOf(volume, other);
            if (path != null && overlaps(path)) {
                throw new IOException("the directory overlaps that of mirror " + other.getName() + ": name one beside it");
            }
            if (other.getName().equals(name)) {
                throw new IOException("this volume has a mirror named " + name + " already" + (MirrorTarget.pathOf(volume, other) != null
                        ? ": choose another --name" : ", whose directory has been deleted: " + MirrorRules.startOver(name)));
            }
            available -= path == null ? 0 : other.getKeepLast() + other.getKeepDaily();
        }
        // A volume has a limited number of snapshots. If its mirrors kept more, they would all stop some weeks later.
        if (keptSnapshots > available) {
            throw new IOException("the volume's other mirrors leave %d snapshots, and this one keeps %d: lower --keep-last or --keep-daily"
                    .formatted(available, keptSnapshots));
        }
    }

    private boolean overlaps(String path) {
        return TreePaths.relative(path, target.path) != null || TreePaths.relative(target.path, path) != null;
    }
}
