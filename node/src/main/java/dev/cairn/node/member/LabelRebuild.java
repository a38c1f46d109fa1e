package dev.cairn.node.member;

import com.google.protobuf.ByteString;
import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceInUseException;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.Disk;
import dev.cairn.block.DiskSearch;
import dev.cairn.block.DiskStamp;
import dev.cairn.block.FarLabel;
import dev.cairn.linux.ProcFiles;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.proto.JournalPoint;
import dev.cairn.proto.Member;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.journal.JournalArea;
import dev.cairn.quorum.journal.JournalException;
import dev.cairn.quorum.server.persistence.DiskEvidence;
import dev.cairn.quorum.server.persistence.RecordedState;
import dev.cairn.quorum.server.persistence.RecoveryChoice;
import dev.cairn.quorum.state.ServerState;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Gives a stopped machine's disks their labels back when they have none at either end. docs/design/journal.md has the proofs.
@NullMarked
public final class LabelRebuild {
    /// All orders of five disks.
    private static final int GUESSES_MAX = 120;

    /// @param force  a disk at its recorded path needs no proof
    /// @param dryRun the disks are only read
    /// @param warn   hears why a disk of the state directory stays without a label
    public record Options(boolean force, boolean dryRun, Consumer<String> warn) {}

    public record Rebuilt(String fsid, List<Path> disks) {}

    private final MemberFile file;
    private final Member member;
    private final List<Path> given;
    private final DeviceLabel label;
    private final Options options;
    private final Map<Path, Disk> opened = new LinkedHashMap<>();
    private final Map<ByteString, Disk> labelled = new HashMap<>();
    private final List<Disk> unlabelled = new ArrayList<>();
    /// Those that have given a sample of file data under some guess.
    private final Set<Disk> sampled = new HashSet<>();

    private LabelRebuild(MemberFile file, Member member, List<Path> given, DeviceLabel label, Options options) {
        this.file = file;
        this.member = member;
        this.given = given;
        this.label = label;
        this.options = options;
    }

    /// Empty if no disk gets a label.
    ///
    /// @param given beside those that the state directory names
    public static Optional<Rebuilt> run(StateDirectory home, List<Path> given, Options options) throws IOException {
        var file = new MemberFile(home);
        var member = file.exists() ? file.read() : Member.getDefaultInstance();
        var paths = Stream.concat(given.stream(), member.getDisksList().stream()
                .map(disk -> DiskSearch.locate(file.path(disk), MemberFile.uuid(disk), disk.getSerial()))).filter(Files::exists).toList();
        var labels = paths.stream().flatMap(path -> Disk.labelAt(path).stream()).toList();
        var label = DiskSearch.read(home.label()).or(() -> labels.stream().findFirst());
        if (labels.size() == paths.size() || label.isEmpty()) {
            return Optional.empty();
        }
        ClusterDisks.requireNoNode(home);
        var rebuild = new LabelRebuild(file, member, given, label.get(), options);
        try {
            for (var path : paths) {
                rebuild.open(path);
            }
            var state = rebuild.state();
            var disks = state.isPresent() ? rebuild.rebuild(state.get()) : List.<Path>of();
            return Optional.of(new Rebuilt(label.get().fsidText(), disks)).filter(_ -> !disks.isEmpty());
        } finally {
            rebuild.opened.values().forEach(Disk::close);
        }
    }

    private void open(Path path) throws DeviceException {
        if (opened.keySet().stream().anyMatch(other -> Disk.areSame(other, path))) {
            return;
        }
        try {
            boolean hasLabel = Disk.labelAt(path).isPresent();
            var disk = Disk.open(path, label.fsid());
            opened.put(path, disk);
            if (hasLabel || !disk.hasLostLabel()) {
                labelled.put(MemberFile.bytes(disk.part().uuid()), disk);
            } else {
                disk.requireNotReformatted();
                unlabelled.add(disk);
            }
        } catch (DeviceInUseException e) {
            throw e;
        } catch (DeviceException e) {
            // The recovery names the state directory's disks that it cannot open.
            if (given.contains(path)) {
                throw e;
            }
        }
    }

    private static long bytes(Disk disk) {
        return disk.device().blocks() * disk.device().blockBytes();
    }

    private static Path path(Disk disk) {
        return Path.of(disk.device().name());
    }

    /// The disks' own journal comes first, because the state directory may be a drill's.
    private Optional<ServerState> state() throws IOException {
        var evidence = opened.values().stream().map(disk -> DiskEvidence.read(disk.device(), ByteString.EMPTY,
                List.of(JournalArea.ofDisk(bytes(disk))), label.fsid())).toList();
        var choice = new RecoveryChoice(evidence, Optional.empty(), Set.of());
        if (choice.hasJournal()) {
            return Optional.of(choice.chosen().state());
        }
        try {
            var journal = file.state().journal();
            return Optional.ofNullable(Files.exists(journal) ? RecordedState.read(journal, label.fsid()) : null);
        } catch (JournalException e) {
            throw new IOException(e.getMessage(), e);
        }
    }

    private List<Path> rebuild(ServerState state) throws DeviceException {
        var absent = state.chunks().devices().stream().filter(device -> !labelled.containsKey(device.getUuid())
                && (!file.exists() || entry(device).isPresent())).toList();
        var found = proved(state, guessByPaths(absent));
        for (var guess : guesses(unlabelled, absent).limit(GUESSES_MAX).toList()) {
            if (found.size() < unlabelled.size()) {
                var next = proved(state, guess);
                found = next.size() > found.size() ? next : found;
            }
        }
        // Names come last: a wrong guess can make the metadata unreadable, and then gives no sample that would refute it.
        for (var named : guessByPaths(absent).entrySet()) {
            if (!found.containsValue(named.getValue()) && isKnownByName(state, named.getKey(), named.getValue())) {
                found.putIfAbsent(named.getKey(), named.getValue());
            }
        }
        for (var disk : unlabelled) {
            if (!found.containsKey(disk)) {
                leaveOut(path(disk));
            }
        }
        for (var disk : unlabelled) {
            var device = found.get(disk);
            if (device != null && !options.dryRun) {
                disk.rebuildLabel(label, MemberFile.uuid(device.getUuid()), JournalArea.endByte(device), stamp(disk, device));
            }
        }
        return unlabelled.stream().filter(found::containsKey).map(LabelRebuild::path).toList();
    }

    private void leaveOut(Path path) throws DeviceException {
        var why = path + ": has no label, and its contents do not show which disk of the volume it is; check the path, or leave it out. "
                + "If you are certain that it has its former path and its data, add --force-label";
        if (given.contains(path)) {
            throw new DeviceException(why);
        }
        options.warn.accept(why);
    }

    /// Without a stamp, the rule of histories goes by the disk's replica, as for version 0.4.
    private DiskStamp stamp(Disk disk, VolumeDevice device) {
        var left = DiskStamp.read(disk.device(), label.fsid());
        var stamp = left.generation() > 0 || left.point().isPresent() ? left
                : atRecordedEnd(disk, device).readStamp(label.fsid()).orElse(new DiskStamp(device.getGeneration(), Optional.empty()));
        return stamp.with(stamp.point().map(JournalPoint::toBuilder).orElseGet(() -> JournalPoint.newBuilder()
                .setSource(JournalPoint.Source.UNSTAMPED).setDiskGeneration(stamp.generation())).setLabelLost(true).build());
    }

    /// A disk that has been enlarged has its far label there until the volume is resized.
    private static FarLabel atRecordedEnd(Disk disk, VolumeDevice device) {
        return new FarLabel(disk.device(), FarLabel.firstByteOf(JournalArea.endByte(device)));
    }

    private Optional<Member.Disk> entry(VolumeDevice device) {
        return member.getDisksList().stream().filter(disk -> MemberFile.uuid(disk).equals(MemberFile.uuid(device.getUuid()))).findFirst();
    }

    private static boolean fits(Disk disk, VolumeDevice device) {
        return bytes(disk) >= JournalArea.endByte(device);
    }

    private boolean hasSerialOf(Disk disk, VolumeDevice device) {
        return entry(device).map(Member.Disk::getSerial).filter(serial -> !serial.isEmpty())
                .equals(Optional.of(DiskSearch.serial(path(disk))));
    }

    /// The disks of other machines may have the same path.
    private boolean hasPathOf(Disk disk, VolumeDevice device) {
        return entry(device).map(entry -> entry.getSerial().isEmpty() ? Disk.areSame(file.path(entry), path(disk))
                : hasSerialOf(disk, device)).orElseGet(() -> device.getHost().equals(ProcFiles.hostName())
                        && Disk.areSame(Path.of(device.getPath()), path(disk)));
    }

    private Map<Disk, VolumeDevice> guessByPaths(List<VolumeDevice> absent) {
        var guess = new HashMap<Disk, VolumeDevice>();
        for (var disk : unlabelled) {
            // A disk that has replaced another one has its path and a higher number.
            absent.stream().filter(device -> fits(disk, device) && hasPathOf(disk, device) && !guess.containsValue(device))
                    .max(Comparator.comparingInt(VolumeDevice::getNr)).ifPresent(device -> guess.put(disk, device));
        }
        return guess;
    }

    private static Stream<Map<Disk, VolumeDevice>> guesses(List<Disk> disks, List<VolumeDevice> devices) {
        if (disks.isEmpty() || disks.size() > devices.size()) {
            return Stream.of(Map.of());
        }
        return guesses(disks.subList(1, disks.size()), devices).limit(GUESSES_MAX).flatMap(rest -> devices.stream()
                .filter(device -> fits(disks.getFirst(), device) && !rest.containsValue(device)).map(device -> {
                    var guess = new HashMap<>(rest);
                    guess.put(disks.getFirst(), device);
                    return guess;
                }));
    }

    /// The part of a guess that holds.
    private Map<Disk, VolumeDevice> proved(ServerState state, Map<Disk, VolumeDevice> guess) throws DeviceException {
        var disks = new HashMap<Integer, BlockDevice>();
        state.chunks().devices().forEach(device -> Optional.ofNullable(labelled.get(device.getUuid()))
                .ifPresent(disk -> disks.put(device.getNr(), disk.device())));
        guess.forEach((disk, device) -> disks.put(device.getNr(), disk.device()));
        var proved = new HashMap<Disk, VolumeDevice>();
        for (var one : guess.entrySet()) {
            if (isProved(new DiskProof(state, disks), one.getKey(), one.getValue())) {
                proved.put(one.getKey(), one.getValue());
            }
        }
        return proved;
    }

    private boolean isProved(DiskProof proof, Disk disk, VolumeDevice device) throws DeviceException {
        var far = atRecordedEnd(disk, device).read();
        if (far.isPresent()) {
            return far.get().data().uuid().equals(MemberFile.uuid(device.getUuid()));
        }
        var sample = proof.sampleData(device.getNr());
        if (sample.matching() + sample.differing() > 0) {
            sampled.add(disk);
        }
        return sample.provesOwnership();
    }

    private boolean isKnownByName(ServerState state, Disk disk, VolumeDevice device) throws DeviceException {
        boolean nameIsStable = hasSerialOf(disk, device) || !DiskSearch.isUnstable(path(disk));
        return atRecordedEnd(disk, device).read().isEmpty() && (options.force
                || (nameIsStable && !sampled.contains(disk) && DiskProof.hasMetadataOf(state, device, disk.device())));
    }
}
