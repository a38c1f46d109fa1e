package dev.cairn.node.cli.archive;

import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.proto.VolumeSettings;
import dev.cairn.text.Reason;
import dev.cairn.tier.BucketUsers;
import dev.cairn.tier.MountedVolume;
import dev.cairn.tier.PolicyEditor;
import dev.cairn.tier.SettingsBackup;
import dev.cairn.tier.TierDirectory;
import dev.cairn.tier.restore.SettingsChanges;
import dev.cairn.tier.store.ObjectStore;
import dev.cairn.tier.store.Stores;
import dev.cairn.tier.store.Timeline;
import java.io.IOException;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.NullMarked;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

@Command(name = "settings",
        description = {"Shows or takes over the policy, the quotas, the snapshot schedule and the guard that a tier's store has.", "",
            "It lists those that differ from this volume's. By default they come from the volume that this one was restored from. "
                + "The way to the store and other quotas stay as they are, and no count of snapshots is lowered."})
@NullMarked
final class TierSettingsCommand extends TierCommand.OfOneTier {
    @Option(names = "--apply", description = "Take them over. Without it nothing is changed.")
    boolean apply;

    @Mixin
    CatalogueOptions source = new CatalogueOptions();

    @Override
    public void run() throws IOException {
        var tier = tier();
        long atMillis = parsed(source::atMillis);
        try (var volume = MountedVolume.of(tier.path());
             var from = source.open(tier.policy().bucket(), atMillis, warning -> print("warning    %s", warning))) {
            var id = source.volume != null ? source.volume : origin(tier, volume.id());
            var saved = SettingsBackup.find(from.store(), id, atMillis).orElseThrow(() -> new CommandFailure(from.store()
                    + " has no settings of volume " + id + ", because no agent from version 0.5 on has run there: set them yourself"));
            var changes = SettingsChanges.between(saved, tier);
            changes.lines().forEach(line -> print("%s", line));
            if (changes.lines().isEmpty()) {
                print("settings   this volume has those of volume %s already", id);
                return;
            }
            PolicyEditor.set(tier, changes.policy(), !apply);
            if (apply) {
                changes.applyTo(volume);
            }
            print("settings   of volume %s%s", id, apply ? " are taken over" : ": --apply takes them over");
        }
    }

    private static String origin(TierDirectory tier, String own) throws IOException {
        try (var store = Stores.open(tier.policy().bucket())) {
            return new BucketUsers(store, own).origins().reversed().stream().findFirst().orElse(own);
        }
    }

    /// Prints the saved settings that this volume lacks, and the command that takes them over.
    static Optional<VolumeSettings> offer(VolumeCommand command, TierDirectory tier, ObjectStore store, String volume, long atMillis) {
        try {
            var saved = SettingsBackup.find(store, volume, atMillis);
            var lines = saved.isEmpty() ? List.<String>of() : SettingsChanges.between(saved.get(), tier).lines();
            if (saved.isEmpty()) {
                command.print("warning    the store has no settings of volume %s: set the policy, the quotas and the schedule", volume);
            } else if (!lines.isEmpty()) {
                command.print("settings   %d of volume %s differ; to take them over: %s", lines.size(), volume, command.advice().command(
                        "tier settings %s DIR --apply --volume %s".formatted(tier.name(), volume)
                                + (atMillis == Timeline.NEVER ? "" : " --at " + Instant.ofEpochMilli(atMillis))));
                lines.stream().limit(20).forEach(line -> command.print("           %s", line));
            }
            return saved;
        } catch (IOException e) {
            command.print("warning    the settings of volume %s are not known: %s", volume, Reason.of(e));
            return Optional.empty();
        }
    }
}
