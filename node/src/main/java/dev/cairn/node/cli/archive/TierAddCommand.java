package dev.cairn.node.cli.archive;

import dev.cairn.block.Formats;
import dev.cairn.linux.MountTable;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.ContainerChecks;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.node.config.MountPoints;
import dev.cairn.node.systemd.BootUnit;
import dev.cairn.text.Reason;
import dev.cairn.tier.BucketUsers;
import dev.cairn.tier.KeepFile;
import dev.cairn.tier.KeepRules;
import dev.cairn.tier.MountedVolume;
import dev.cairn.tier.SettingsBackup;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierDirectory;
import dev.cairn.tier.store.Bucket;
import dev.cairn.tier.store.KeyFile;
import dev.cairn.tier.store.Places;
import dev.cairn.tier.store.Stores;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "add",
        description = {"Makes a tier.", "",
            "Writes, reads and deletes a small object, says what does not work and what costs money, and writes a policy.",
            "Credentials come from where Amazon's tools look: the environment (AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY), ~/.aws, or the",
            "machine's role. See docs/guides/stores.md."})
final class TierAddCommand extends VolumeCommand.Mounted {
    @Parameters(index = "0", paramLabel = "NAME", description = "The tier's name: lowercase letters, digits and dashes.")
    String name;

    @Parameters(index = "1", paramLabel = "STORE",
            description = "Where the copies go: s3://BUCKET/PREFIX or /DIRECTORY. Each volume needs a place of its own.")
    String url;

    @Parameters(index = "2", arity = "0..1", paramLabel = "DIR", description = "The mount; or see --path.")
    Path dir;

    @Mixin
    BucketOptions options;

    @Option(names = "--storage-class", paramLabel = "CLASS", description = "For example GLACIER_IR. Default: the bucket's.")
    String storageClass = "";

    @Option(names = "--compress", description = "Compress copies with zstd. The policy can change this later.")
    boolean compress;

    @Override
    public void run() throws IOException {
        parsed(() -> new Tier(name, 1));
        var tier = TierDirectory.of(mount(dir), name);
        if (tier.exists()) {
            throw new CommandFailure("there is a tier " + name + " already: " + tier.policyFile());
        }
        var wanted = parsed(() -> options.bucket(url, storageClass, environment()).withCompression(compress));
        var volume = statVolume(mount(dir));
        if (wanted.needsFormat4() && volume.getFormat() < Formats.V4) {
            throw new CommandFailure("directories, keys and compression need format 4, and this volume has format " + volume.getFormat()
                    + ": run 'cairn upgrade DIR' first");
        }
        if (wanted.isDirectory()) {
            ContainerChecks.requirePersistent(List.of(Path.of(wanted.name())), wanted.name() + ":" + wanted.name());
        }
        requireOutside(wanted, volume.getFsid());
        requireOwnPlace(wanted);
        var bucket = Stores.prepare(wanted, found -> {
            print("works      %s", String.join(", ", found.works()));
            found.warnings().forEach(warning -> print("warning    %s", warning));
        });
        boolean wasHere;
        try (var store = Stores.openForListing(bucket)) {
            wasHere = !SettingsBackup.list(store, Long.toHexString(volume.getFsid())).isEmpty();
            new BucketUsers(store, Long.toHexString(volume.getFsid())).others().forEach((other, last) -> print(
                    "warning    volume %s uses this prefix (last write %s): unless you want to restore it, choose another prefix",
                    other, last));
        }
        tier.make(bucket);
        if (wasHere) {
            resume(tier, bucket);
        }
        commit(mount(dir));
        if (!bucket.key().isEmpty()) {
            TierKeyCommand.explain(this, KeyFile.read(Path.of(bucket.key())));
        }
        print("policy     %s", tier.policyFile());
        var unit = bootUnit();
        if (unit.isEmpty()) {
            print("start      %s", advice().command("tier run %s DIR".formatted(name)));
            return;
        }
        print("agent      starts by itself as %s", unit.get().agent(name));
        if (!bucket.isDirectory() && environment().variables().keySet().stream().anyMatch(key -> key.startsWith("AWS_"))) {
            print("warning    the agent does not see this shell's AWS_ variables: put them into /etc/cairn/%s.tier, with mode 600, "
                    + "and run 'systemctl restart %s'", name, unit.get().agent(name));
        }
    }

    /// The volume has had a tier in this store, whose times stay in force: the new policy's are announced like any shorter ones.
    private void resume(TierDirectory tier, Bucket bucket) throws IOException {
        try (var store = Stores.open(bucket); var volume = MountedVolume.of(tier.path())) {
            // With the time, the printed command still works when an agent has saved the new policy.
            var saved = TierSettingsCommand.offer(this, tier, store, volume.id(), System.currentTimeMillis());
            if (saved.isPresent()) {
                var policy = tier.policy();
                var state = new KeepFile(volume.state(name)).update(stored -> KeepRules.follow(
                        KeepRules.observe(stored, Instant.now().getEpochSecond()).toBuilder()
                                .setHistory(KeepRules.period(saved.get().getHistoryKeepSec()))
                                .setDeleted(KeepRules.period(saved.get().getDeletedKeepSec())).build(), policy), true);
                KeepRules.announcements(state, name).forEach(warning -> advise("warning    %s", warning));
            }
        }
    }

    private Optional<BootUnit> bootUnit() throws IOException {
        var node = MountPoints.of(environment().variables()).find(mount(dir));
        return node.isPresent() ? BootUnit.of(node.get().state()) : Optional.empty();
    }

    /// Two tiers in one place are only one copy. Older versions allowed that in a bucket, so there it is only a warning.
    private void requireOwnPlace(Bucket wanted) throws IOException {
        for (var other : TierDirectory.all(mount(dir))) {
            Bucket used;
            try {
                used = other.policy().bucket();
            } catch (IOException e) {
                print("warning    the place of tier %s is not known: %s", other.name(), Reason.of(e));
                continue;
            }
            var trouble = "tier " + other.name() + " has its copies in " + used.url() + " too, so both would be lost together";
            if (Places.isSameStore(wanted, used)) {
                if (wanted.isDirectory()) {
                    throw new CommandFailure(trouble + ": choose another disk");
                }
                print("warning    %s, and count as one copy: choose another bucket", trouble);
            } else if (Places.isSameMedium(wanted, used)) {
                print("warning    tier %s is in the same %s, so both may be lost together", other.name(),
                        wanted.isDirectory() ? "file system" : "bucket");
            }
        }
    }

    /// Copies on the volume itself would be copied in their turn, and lost together with their files.
    private void requireOutside(Bucket bucket, long fsid) throws IOException {
        if (!bucket.isDirectory()) {
            return;
        }
        var existing = Stream.iterate(Path.of(bucket.name()), Objects::nonNull, Path::getParent).filter(Files::exists).findFirst();
        var mount = MountTable.read().containing(existing.orElseThrow().toRealPath()).filter(MountTable.Entry::isCairn);
        boolean isOwn = mount.isPresent() && statVolume(mount.get().dir()).getFsid() == fsid;
        // Advice names the mount that was asked last.
        mount(dir);
        if (isOwn) {
            throw new CommandFailure(bucket.url() + " is on this volume, so it cannot hold the volume's copies: choose another disk");
        }
    }
}
