package dev.cairn.node.cli.archive;

import static dev.cairn.node.cli.archive.TierVersions.describe;

import com.google.protobuf.ByteString;
import dev.cairn.block.Formats;
import dev.cairn.linux.FileNames;
import dev.cairn.linux.Libc;
import dev.cairn.linux.TreeCalls;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.DryRun;
import dev.cairn.node.cli.UndoSnapshot;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.node.cli.VolumePath;
import dev.cairn.node.cli.archive.TierVersions.Version;
import dev.cairn.node.config.Advice;
import dev.cairn.proto.FileVersions;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.text.Bytes;
import dev.cairn.text.Reason;
import dev.cairn.text.Times;
import dev.cairn.tier.TierDirectory;
import dev.cairn.tier.restore.Extraction;
import dev.cairn.tier.restore.Workshop;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.CatalogueTree;
import dev.cairn.tier.store.ObjectStore;
import dev.cairn.tier.store.Stores;
import dev.cairn.transaction.SnapshotKind;
import dev.cairn.trees.restore.GuardedReplacement;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Instant;
import java.time.ZoneId;
import java.time.ZonedDateTime;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "versions",
        description = {"Lists the versions that a tier has of a file, or brings one back.", "",
                "The file may have been overwritten, replaced or deleted. The policy's history.keep says for how long versions stay."})
final class TierVersionsCommand extends VolumeCommand.Printing implements Extraction.Listener {
    @Parameters(index = "0", paramLabel = "NAME", description = "The tier's name.")
    String name;

    @Parameters(index = "1", paramLabel = "FILE", description = "A path in the mount.")
    Path file;

    @Option(names = "--restore", paramLabel = "TIME",
            description = "Bring back the last version that was stored by then: a time of the list, or " + Times.EXAMPLES + ".")
    String restore;

    @Option(names = "--to", paramLabel = "TARGET", description = "Its new path. Default: FILE, or FILE.TIME if FILE exists.")
    Path to;

    @Option(names = "--replace", description = "Replace the file that is at FILE or TARGET.")
    boolean replace;

    @Option(names = "--no-snapshot", description = "Make no snapshot before a file of the volume is replaced.")
    boolean withoutSnapshot;

    @Option(names = "--scratch", paramLabel = "DIR",
            description = "A directory for the catalogue while this runs. Default: CAIRN_SCRATCH, or /var/tmp.")
    Path scratch = Catalogue.SCRATCH;

    @Mixin
    DryRun dryRun = new DryRun();

    @Override
    public void run() throws IOException {
        if (restore == null && (to != null || replace)) {
            throw usage("--to and --replace need --restore TIME");
        }
        var at = restore == null ? null : parsed(() -> Times.past(restore, ZonedDateTime.now(ZoneId.systemDefault())));
        var given = environment().absolute(file);
        if (Files.isDirectory(given, LinkOption.NOFOLLOW_LINKS)) {
            throw new CommandFailure(file + " is a directory: name a file, or see --at in 'cairn tier extract --help'");
        }
        var dir = Stream.iterate(given.getParent(), Path::getParent).filter(Files::isDirectory).findFirst().orElseThrow();
        var path = dir.toRealPath().resolve(dir.relativize(given));
        var volume = Long.toHexString(statVolume(dir).getFsid());
        var tier = TierCommand.existing(dir, name);
        try (var store = Stores.open(tier.policy().bucket())) {
            var versions = new TierVersions(this, environment().absolute(scratch)).find(store, volume, tier.root().relativize(path));
            if (versions.isEmpty()) {
                throw new CommandFailure("tier " + name + " has no version of " + file + ": 'cairn tier status DIR' shows what it keeps");
            }
            if (at == null) {
                list(versions);
                return;
            }
            var candidates = versions.reversed().stream()
                    .filter(one -> one.line().getMode() != 0 && one.line().getStoredMs() <= at.toEpochMilli()).toList();
            // An origin that lives on has later versions, which only their own time selects.
            var version = Stream.concat(candidates.stream().filter(one -> one.line().getStoredMs() == at.toEpochMilli()),
                    candidates.stream())
                    .findFirst().orElseThrow(() -> new CommandFailure("tier %s has no version of %s from %s: its oldest is from %s"
                            .formatted(name, file, at, describe(versions.getFirst()).getStored())));
            var target = target(path, version);
            if (!json && (dryRun.wanted || replace)) {
                print("plan       %s %s with the version of %s", Files.exists(target, LinkOption.NOFOLLOW_LINKS) ? "replace" : "make",
                        FileNames.text(target), describe(version).getStored());
            }
            var guarded = replace && Files.exists(target, LinkOption.NOFOLLOW_LINKS) && isOnVolume(tier, target.getParent())
                    ? GuardedReplacement.plan(target) : null;
            if (dryRun.wanted && guarded != null) {
                undoSnapshot(target).ifPresent(undo -> undo.forecast(""));
            }
            if (!dryRun.stops(this)) {
                bringBack(tier, store, version, target, guarded);
            } else if (json) {
                list(List.of(version));
            }
        }
    }

    private void list(List<Version> lines) {
        var versions = lines.stream().map(TierVersions::describe).toList();
        if (json) {
            json(FileVersions.newBuilder().addAllVersions(versions).build());
            return;
        }
        print("%-24s %15s  %s", "STORED", "BYTES", "MODIFIED");
        versions.forEach(one -> print("%-24s %15s  %s%s", one.getStored(), one.getDeleted() ? "-" : one.getSize(),
                one.getDeleted() ? "deleted" : Instant.ofEpochSecond(one.getMtimeSec()),
                one.getOrigin().isEmpty() ? "" : "  on volume " + one.getOrigin()));
    }

    private Path target(Path path, Version version) {
        var target = to == null ? path : environment().absolute(to);
        if (to == null && !replace && Files.exists(path, LinkOption.NOFOLLOW_LINKS)) {
            var suffix = ByteString.copyFromUtf8("." + describe(version).getStored().replace(":", ""));
            target = FileNames.path(ByteString.copyFrom(FileNames.bytes(path)).concat(suffix).toByteArray());
        }
        if (Files.isDirectory(target, LinkOption.NOFOLLOW_LINKS)) {
            throw new CommandFailure(target + " is a directory: give --to the path of the new file");
        }
        if (!replace && Files.exists(target, LinkOption.NOFOLLOW_LINKS)) {
            throw new CommandFailure(target + " exists: choose another path with --to, or add --replace");
        }
        if (!Files.isDirectory(target.getParent())) {
            throw new CommandFailure("there is no directory " + target.getParent() + ": make it, or choose another path with --to");
        }
        return target;
    }

    /// Root must not set owners and modes through a name that a user can replace, so the file is made in the tier's directory.
    /// A file for another disk is made on that disk, because the volume may be full.
    private static Workshop workshopFor(TierDirectory tier, Path target) throws IOException {
        var dir = target.getParent().toRealPath();
        if (isOnVolume(tier, dir)) {
            Workshop.removeAbandoned(tier.path());
            return Workshop.in(tier.path());
        }
        var workshop = Workshop.in(dir);
        try {
            Extraction.requireTrusted(workshop.dir());
        } catch (IOException e) {
            workshop.close();
            throw e;
        }
        return workshop;
    }

    private static boolean isOnVolume(TierDirectory tier, Path dir) throws IOException {
        return Files.getAttribute(dir, "unix:dev").equals(Files.getAttribute(tier.path(), "unix:dev"));
    }

    /// It expires also for root, because older scripts do not know that they would have to delete it.
    private Optional<UndoSnapshot> undoSnapshot(Path target) throws IOException {
        var undo = SnapshotKind.expiringUndoName(Instant.now(), Libc.effectiveUid());
        return withoutSnapshot || statVolume(target.getParent()).getFormat() < Formats.V3 ? Optional.empty()
                : Optional.of(new UndoSnapshot(this, VolumePath.of(target), undo));
    }

    private void replace(GuardedReplacement guarded, Path made) throws IOException {
        Optional<SnapshotInfo> undo;
        try {
            undo = undoSnapshot(guarded.target()).map(one -> one.obtain(""));
        } catch (CommandFailure e) {
            throw UndoSnapshot.refusal(e);
        }
        guarded.replaceWith(made, undo.map(SnapshotInfo::getNr).orElse(0));
        if (undo.isPresent() && !json) {
            print("%-10s %s", "to undo", "'cairn snapshot restore --if-ctime %s %s %s'"
                    .formatted(UndoSnapshot.ctimeSeconds(guarded.target()), undo.get().getName(), Advice.quote(guarded.target())));
        }
    }

    /// @param guarded null unless a file of the volume is replaced
    private void bringBack(TierDirectory tier, ObjectStore store, Version version, Path target, GuardedReplacement guarded)
            throws IOException {
        try (var workshop = workshopFor(tier, target); var tree = new CatalogueTree(environment().absolute(scratch))) {
            var made = workshop.dir().resolve("file");
            progress().now("fetching " + Bytes.human(describe(version).getSize()));
            new Extraction(store, tree, workshop.dir(), this).extract(made.getFileName(), version.line());
            progress().now("");
            if (guarded != null) {
                replace(guarded, made);
            } else if (replace && !isOnVolume(tier, target.getParent())) {
                Files.move(made, target, StandardCopyOption.ATOMIC_MOVE);
            } else {
                TreeCalls.moveToNewName(made, target);
            }
        } catch (IOException e) {
            var why = Reason.of(e);
            throw new CommandFailure("cannot restore " + target + ": " + why
                    + (why.contains("No space left") ? "; make room, or name another disk with --to" : ""), e);
        }
        if (json) {
            json(FileVersions.newBuilder().addVersions(describe(version)).setRestoredTo(FileNames.text(target)).build());
        } else {
            print("restored   the version of %s to %s", describe(version).getStored(), FileNames.text(target));
        }
    }

    @Override
    public void found(Extraction.Finding finding, Path path, String why) {
        progress().warn(file + ": " + why);
        failIf(finding != Extraction.Finding.OLDER);
    }

    @Override
    public void progress(Extraction.Summary summary) {}
}
