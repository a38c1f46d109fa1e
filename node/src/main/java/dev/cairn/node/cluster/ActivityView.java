package dev.cairn.node.cluster;

import dev.cairn.fuse.activity.CallCounter;
import dev.cairn.linux.FileNames;
import dev.cairn.proto.ActivityReport;
import dev.cairn.proto.ActivitySurvey;
import dev.cairn.proto.ActivitySurvey.Mount.State;
import dev.cairn.proto.CallCounts;
import dev.cairn.proto.CallRate;
import dev.cairn.proto.Caller;
import dev.cairn.proto.DeletedOpenFile;
import dev.cairn.proto.FileUser;
import dev.cairn.proto.FilesInUse;
import dev.cairn.proto.LockedFile;
import dev.cairn.text.Printable;
import dev.cairn.transaction.ActivityLimits;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.SequencedMap;
import java.util.TreeMap;
import java.util.function.LongToDoubleFunction;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Joins the mounts' answers to a survey into what `cairn top` and `status` show. It has no clock and does no I/O.
///
/// @param deletedBytes by inode, the deleted files that the survey has asked for, the largest first
@NullMarked
public record ActivityView(ActivitySurvey survey, SequencedMap<Long, Long> deletedBytes) {
    private static final Duration LONG_WAIT = Duration.ofSeconds(10);
    private static final int WAITS_IN_STATUS_MAX = 5;
    /// The kernel's names are shorter, but a client can send any text.
    private static final int PROGRAM_LENGTH_MAX = 32;
    private static final Comparator<CallRate> BUSIEST_FIRST = Comparator.comparingDouble(rate -> -CallCounter
            .load(rate.getCallsPerSecond(), (double) rate.getReadBytesPerSecond() + (double) rate.getWrittenBytesPerSecond()));

    /// The locked files still lack their paths.
    public ActivityReport.Builder report() {
        var machines = new ArrayList<CallRate>();
        var programs = new ArrayList<CallRate>();
        var users = new TreeMap<Integer, CallRate>();
        for (var mount : survey.getMountsList()) {
            int millis = mount.getActivity().getWindowMillis();
            if (millis <= 0) {
                continue;
            }
            machines.add(rate(mount.getActivity().getTotal(), millis).setNode(mount.getNode()).build());
            for (var row : mount.getActivity().getProgramsList()) {
                var rate = rate(row.getCounts(), millis).setUid(row.getCaller().getUid());
                users.merge(rate.getUid(), rate.build(), ActivityView::sum);
                programs.add(rate.setNode(mount.getNode()).setProgram(program(row.getCaller())).setPid(row.getCaller().getPid()).build());
            }
        }
        return ActivityReport.newBuilder().addAllMachines(sorted(machines)).addAllUsers(sorted(users.values()))
                .addAllPrograms(sorted(programs)).addAllLocks(locks()).addAllDeleted(deleted()).addAllUnknown(unknown());
    }

    private static List<CallRate> sorted(Collection<CallRate> rates) {
        return rates.stream().sorted(BUSIEST_FIRST.thenComparing(CallRate::getNode)).toList();
    }

    private static CallRate.Builder rate(CallCounts counts, int millis) {
        // The bounds keep a client's false numbers from overflowing a sum.
        LongToDoubleFunction perSecond = count -> Math.clamp((double) count * 1000 / millis, 0, 1e12);
        return CallRate.newBuilder().setCallsPerSecond(perSecond.applyAsDouble(counts.getCalls()))
                .setReadBytesPerSecond(Math.round(perSecond.applyAsDouble(counts.getReadBytes())))
                .setWrittenBytesPerSecond(Math.round(perSecond.applyAsDouble(counts.getWrittenBytes())));
    }

    private static CallRate sum(CallRate one, CallRate other) {
        return one.toBuilder().setCallsPerSecond(one.getCallsPerSecond() + other.getCallsPerSecond())
                .setReadBytesPerSecond(one.getReadBytesPerSecond() + other.getReadBytesPerSecond())
                .setWrittenBytesPerSecond(one.getWrittenBytesPerSecond() + other.getWrittenBytesPerSecond()).build();
    }

    private static String program(Caller caller) {
        return caller.getProgram().codePoints().limit(PROGRAM_LENGTH_MAX).mapToObj(Character::toString).collect(Collectors.joining());
    }

    /// A path that is not UTF-8 gets escapes, because the report travels as JSON.
    public static String pathText(byte[] path) {
        var text = FileNames.text(path);
        return FileNames.hasEscapes(text) ? Printable.of(text) : text;
    }

    private static FileUser.Builder user(String node, Caller caller) {
        var user = FileUser.newBuilder().setNode(node);
        if (caller.getPid() != 0) {
            user.setPid(caller.getPid());
        }
        return caller.hasUid() ? user.setUid(caller.getUid()).setProgram(program(caller)) : user;
    }

    private List<LockedFile> locks() {
        var files = new TreeMap<Long, List<FileUser>>();
        for (var mount : survey.getMountsList()) {
            for (var lock : mount.getActivity().getLocksList()) {
                var user = user(mount.getNode(), lock.getCaller());
                user.getLockBuilder().setKind(lock.getFlock() ? "flock" : "fcntl").setWrite(lock.getWrite()).setFirstByte(lock.getFirst());
                if (lock.getLast() != Long.MAX_VALUE) {
                    user.getLockBuilder().setLastByte(lock.getLast());
                }
                if (lock.hasWaitedMillis()) {
                    user.setWaitedMillis(Math.max(0, lock.getWaitedMillis()));
                }
                files.computeIfAbsent(lock.getIno(), _ -> new ArrayList<>()).add(user.build());
            }
        }
        return files.entrySet().stream().map(file -> LockedFile.newBuilder().setIno(file.getKey())
                        .addAllHolders(file.getValue().stream().filter(user -> !user.hasWaitedMillis()).toList())
                        .addAllWaiters(file.getValue().stream().filter(FileUser::hasWaitedMillis)
                                .sorted(Comparator.comparingLong(FileUser::getWaitedMillis).reversed()).toList()).build())
                .sorted(Comparator.comparingLong(ActivityView::longestWaitMillis).reversed()).toList();
    }

    private static long longestWaitMillis(LockedFile file) {
        return file.getWaitersCount() == 0 ? -1 : file.getWaiters(0).getWaitedMillis();
    }

    /// A file that all mounts disown is being freed, and is left out.
    private List<DeletedOpenFile> deleted() {
        var files = new ArrayList<DeletedOpenFile>();
        deletedBytes.forEach((ino, bytes) -> {
            var file = DeletedOpenFile.newBuilder().setIno(ino).setBytes(bytes);
            survey.getMountsList().stream().filter(mount -> mount.getActivity().getHeldInosList().contains(ino))
                    .forEach(mount -> addHolders(file, mount));
            if (file.getHoldersCount() == 0) {
                nodes(mount -> mount.getState() != State.ANSWERED)
                        .forEach(node -> file.addHoldersBuilder().setNode(node).setUnconfirmed(true));
            }
            if (file.getHoldersCount() > 0) {
                files.add(file.build());
            }
        });
        return files;
    }

    private static void addHolders(DeletedOpenFile.Builder file, ActivitySurvey.Mount mount) {
        var uses = mount.getActivity().getDeletedList().stream().filter(use -> use.getIno() == file.getIno()).toList();
        if (uses.isEmpty()) {
            file.addHoldersBuilder().setNode(mount.getNode());
        }
        for (var use : uses) {
            file.addHolders(user(mount.getNode(), use.getCaller()));
            if (file.getPath().isEmpty()) {
                file.setPath(pathText(use.getPath().toByteArray()));
            }
        }
    }

    private List<String> nodes(Predicate<ActivitySurvey.Mount> which) {
        return survey.getMountsList().stream().filter(which).map(ActivitySurvey.Mount::getNode).distinct().sorted().toList();
    }

    private List<String> unknown() {
        return Stream.of(
                note("these machines are silent", mount -> mount.getState() == State.SILENT),
                note("these machines have not answered in time", mount -> mount.getState() == State.LATE),
                note("these machines run a Cairn before 0.9, and name no programs", mount -> mount.getState() == State.TOO_OLD),
                note("these machines have only begun to count",
                        mount -> mount.getState() == State.ANSWERED && mount.getActivity().getWindowMillis() <= 0),
                note("only the %d busiest programs count for the users of these machines".formatted(ActivityLimits.ROWS_MAX),
                        mount -> mount.getActivity().getProgramsCount() == ActivityLimits.ROWS_MAX),
                note("only %d locks are listed for each of these machines".formatted(ActivityLimits.ROWS_MAX),
                        mount -> mount.getActivity().getOmittedLocks() != 0)).flatMap(Optional::stream).toList();
    }

    private Optional<String> note(String what, Predicate<ActivitySurvey.Mount> which) {
        return Optional.of(nodes(which)).filter(nodes -> !nodes.isEmpty()).map(nodes -> what + ": " + String.join(", ", nodes));
    }

    /// The part for `status`.
    public FilesInUse filesInUse() {
        var held = FilesInUse.newBuilder();
        var byNode = new TreeMap<String, FilesInUse.Deleted.Builder>();
        for (var file : deleted()) {
            for (var node : nodesOf(file.getHoldersList())) {
                var sum = byNode.computeIfAbsent(node, _ -> FilesInUse.Deleted.newBuilder().setNode(node));
                sum.setFiles(sum.getFiles() + 1).setBytes(sum.getBytes() + file.getBytes());
                sum.setUnconfirmed(file.getHolders(0).getUnconfirmed());
            }
        }
        byNode.values().stream().sorted(Comparator.comparingLong(sum -> -sum.getBytes())).forEach(held::addDeleted);
        locks().stream().filter(file -> longestWaitMillis(file) >= LONG_WAIT.toMillis()).limit(WAITS_IN_STATUS_MAX)
                .forEach(file -> held.addLockWaitsBuilder().setIno(file.getIno()).setWaitedMillis(longestWaitMillis(file))
                        .addAllWaitingNodes(nodesOf(file.getWaitersList())).addAllHoldingNodes(nodesOf(file.getHoldersList())));
        return held.build();
    }

    private static List<String> nodesOf(List<FileUser> users) {
        return users.stream().map(FileUser::getNode).distinct().toList();
    }
}
