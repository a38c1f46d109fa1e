package dev.cairn.node.cli.archive;

import dev.cairn.filesystem.names.Namespace;
import dev.cairn.linux.FileNames;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.node.cli.VolumePath;
import dev.cairn.node.config.Advice;
import dev.cairn.proto.KnownVersions;
import dev.cairn.text.Reason;
import dev.cairn.tier.TierDirectory;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.Stores;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.time.Instant;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

@Command(name = "versions",
        description = {"Lists the versions of a file in all snapshots and tiers, each with the command that brings it back.", "",
            "Snapshots that have the same version share a line. Only root sees the versions in tiers."})
@NullMarked
final class VersionsCommand extends VolumeCommand.Printing {
    private static final DateTimeFormatter SHOWN = DateTimeFormatter.ofPattern("yyyy-MM-dd HH:mm:ss", Locale.ROOT);

    @Parameters(index = "0", paramLabel = "FILE", description = "A path in the mount. The file may have been deleted.")
    Path file = Path.of("");

    private final List<KnownVersions.Version.Builder> versions = new ArrayList<>();

    @Override
    public void run() throws IOException {
        var path = VolumePath.of(environment().absolute(file));
        if (Files.isDirectory(path.live(), LinkOption.NOFOLLOW_LINKS)) {
            throw new CommandFailure(file + " is a directory: name a file, or see 'cairn snapshot diff --help'");
        }
        try {
            addSnapshots(path);
        } catch (CommandFailure e) {
            missing("the snapshots", advice().complete(String.valueOf(e.getMessage())));
        }
        var home = path.root().resolve(Namespace.TIERS_HOME);
        var report = KnownVersions.newBuilder().setTiersNeedRoot(Files.exists(home) && !Files.isExecutable(home));
        for (var tier : report.getTiersNeedRoot() ? List.<TierDirectory>of() : TierDirectory.all(path.root())) {
            addTier(path, tier);
        }
        versions.stream().sorted(Comparator.comparingLong(KnownVersions.Version.Builder::getSavedSec)).forEach(report::addVersions);
        if (json) {
            json(report);
        } else {
            show(report.build());
        }
        failIf(versions.isEmpty());
    }

    private void addSnapshots(VolumePath path) {
        var dir = path.snapshots();
        Map<String, Object> previous = Map.of();
        for (var snapshot : snapshots(dir).getSnapshotsList()) {
            var saved = path.below(dir.resolve(snapshot.getName()));
            try {
                // A symbolic link on the way could lead out of the snapshot.
                var parent = Objects.requireNonNull(saved.getParent());
                if (!parent.toRealPath().equals(parent) || !Files.isDirectory(parent)) {
                    continue;
                }
                var stat = Files.readAttributes(saved, BasicFileAttributes.class, LinkOption.NOFOLLOW_LINKS);
                var identity = Files.readAttributes(saved, "unix:size,lastModifiedTime,ctime", LinkOption.NOFOLLOW_LINKS);
                if (!identity.equals(previous)) {
                    versions.add(KnownVersions.Version.newBuilder().setSavedSec(snapshot.getCreatedSeconds()).setSize(stat.size())
                            .setMtimeSec(stat.lastModifiedTime().toInstant().getEpochSecond()));
                }
                // Two directories with the same times may have different files.
                previous = stat.isDirectory() ? Map.of() : identity;
                versions.getLast().addSnapshots(snapshot.getName())
                        .setCommand(command("'cairn snapshot restore %s %s'", snapshot.getName(), path.live()));
            } catch (NoSuchFileException _) {
                previous = Map.of();
            } catch (IOException e) {
                missing("snapshot " + snapshot.getName(), Reason.of(e));
            }
        }
    }

    private void addTier(VolumePath path, TierDirectory tier) {
        var volume = Long.toHexString(statVolume(path.root()).getFsid());
        try (var store = Stores.open(tier.policy().bucket())) {
            for (var found : new TierVersions(this, Catalogue.SCRATCH).find(store, volume, path.root().relativize(path.live()))) {
                var one = TierVersions.describe(found);
                if (!one.getDeleted()) {
                    versions.add(KnownVersions.Version.newBuilder().setSavedSec(found.line().getStoredMs() / 1000).setSize(one.getSize())
                            .setMtimeSec(one.getMtimeSec()).setTier(tier.name())
                            .setCommand(command("'cairn tier versions %s %s --restore %s'", tier.name(), path.live(), one.getStored())));
                }
            }
        } catch (IOException e) {
            missing("tier " + tier.name(), Reason.of(e));
        }
    }

    /// A column of commands is for pasting, so it drops the quotes that a command has in a message.
    private static String command(String quoted, Object... words) {
        return quoted.replace("'", "").formatted(Stream.of(words)
                .map(word -> Advice.quote(word instanceof Path path ? FileNames.text(path) : word.toString())).toArray());
    }

    private void missing(String where, String why) {
        progress().warn("the versions in " + where + " are missing: " + why);
        failIf(true);
    }

    private void show(KnownVersions report) {
        if (report.getVersionsCount() == 0) {
            print("No version of %s was found.", file);
        } else {
            print("%-19s  %-19s %14s  %s", "SAVED", "MODIFIED", "BYTES", "TO BRING IT BACK");
        }
        report.getVersionsList().forEach(one ->
                print("%-19s  %-19s %14d  %s", time(one.getSavedSec()), time(one.getMtimeSec()), one.getSize(), one.getCommand()));
        if (report.getTiersNeedRoot()) {
            print("A tier may have more versions, but only root may look there: ask the administrator to run this command.");
        }
    }

    private static String time(long seconds) {
        return SHOWN.format(Instant.ofEpochSecond(seconds).atZone(ZoneId.systemDefault()));
    }
}
