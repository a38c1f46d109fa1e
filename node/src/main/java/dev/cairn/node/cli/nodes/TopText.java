package dev.cairn.node.cli.nodes;

import dev.cairn.proto.ActivityReport;
import dev.cairn.proto.CallRate;
import dev.cairn.proto.FileUser;
import dev.cairn.proto.LockedFile;
import dev.cairn.text.Ages;
import dev.cairn.text.Bytes;
import dev.cairn.text.Printable;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// The tables of `cairn top`. Other users choose the names of programs and files, so every cell is made [Printable], also for a pipe.
@NullMarked
record TopText(ActivityReport report, Map<Long, String> userNames) {
    private static final Set<String> NUMBER_COLUMNS = Set.of("CALLS/s", "READ/s", "WRITTEN/s", "PID", "SIZE");

    /// @param ifEmpty stands for a table without rows
    private record Table(String heading, String ifEmpty, List<List<String>> rows) {
        List<String> lines(int rowsMax) {
            if (rows.isEmpty()) {
                return ifEmpty.isEmpty() ? List.of() : List.of("", ifEmpty);
            }
            var names = List.of(heading.split(",", -1));
            int shown = rows.size() - 1 <= rowsMax ? rows.size() : rowsMax;
            var cells = Stream.concat(Stream.of(names), rows.stream().limit(shown)).map(row -> row.stream().map(Printable::of).toList())
                    .toList();
            var format = IntStream.range(0, names.size()).mapToObj(column -> (NUMBER_COLUMNS.contains(names.get(column)) ? "%" : "%-")
                    + cells.stream().mapToInt(row -> row.get(column).length()).max().orElseThrow() + "s").collect(Collectors.joining("  "));
            var lines = new ArrayList<>(List.of(""));
            cells.forEach(row -> lines.add(format.formatted(row.toArray()).stripTrailing()));
            if (shown < rows.size()) {
                lines.add("and %d more; --once lists them".formatted(rows.size() - shown));
            }
            return lines;
        }
    }

    static Stream<Long> uids(ActivityReport report) {
        var users = Stream.concat(report.getLocksList().stream().flatMap(TopText::users),
                report.getDeletedList().stream().flatMap(file -> file.getHoldersList().stream()));
        return Stream.concat(report.getUsersList().stream().map(CallRate::getUid), users.map(FileUser::getUid))
                .map(Integer::toUnsignedLong);
    }

    private static Stream<FileUser> users(LockedFile file) {
        return Stream.concat(file.getHoldersList().stream(), file.getWaitersList().stream());
    }

    /// The longest tables are cut until all fit.
    List<String> lines(int linesMax) {
        var tables = tables();
        int rowsMax = Math.clamp(linesMax, 1, Integer.MAX_VALUE);
        while (true) {
            var lines = new ArrayList<String>();
            long busy = report.getMachinesList().stream().filter(machine -> machine.getCallsPerSecond() > 0).count();
            lines.add("machines: %d busy, %d idle".formatted(busy, report.getMachinesCount() - busy));
            report.getUnknownList().forEach(sentence -> lines.add("unknown: " + Printable.of(sentence)));
            for (var table : tables) {
                lines.addAll(table.lines(rowsMax));
            }
            if (lines.size() <= linesMax || --rowsMax == 0) {
                return lines;
            }
        }
    }

    private List<Table> tables() {
        return List.of(
                rates("MACHINE", report.getMachinesList(), rate -> Stream.of(rate.getNode())),
                rates("USER", report.getUsersList(), rate -> Stream.of(user(rate.getUid()))),
                rates("PROGRAM,PID,USER,MACHINE", report.getProgramsList(), rate -> Stream.of(
                        rate.getProgram().isEmpty() ? "?" : rate.getProgram(), pid(rate.getPid()), user(rate.getUid()), rate.getNode())),
                new Table("LOCK,PROGRAM,PID,USER,MACHINE,LOCKED FILE,KIND", "No file lock is known.", report.getLocksList().stream()
                        .flatMap(file -> users(file).map(user -> row(state(user), user, path(file.getPath(), file.getIno()),
                                kind(user.getLock())))).toList()),
                new Table("SIZE,PROGRAM,PID,USER,MACHINE,DELETED FILE", "No deleted file is known to be open.",
                        report.getDeletedList().stream().flatMap(file -> file.getHoldersList().stream()
                                .map(user -> row(Bytes.human(file.getBytes()), user, path(file.getPath(), file.getIno())))).toList()));
    }

    private static Table rates(String heading, List<CallRate> rates, Function<CallRate, Stream<String>> who) {
        return new Table("CALLS/s,READ/s,WRITTEN/s," + heading, "", rates.stream().filter(rate -> rate.getCallsPerSecond() > 0)
                .map(rate -> Stream.concat(Stream.of(Long.toString((long) Math.ceil(rate.getCallsPerSecond())),
                        speed(rate.getReadBytesPerSecond()), speed(rate.getWrittenBytesPerSecond())), who.apply(rate)).toList())
                .toList());
    }

    private static String speed(long bytesPerSecond) {
        return bytesPerSecond == 0 ? "0" : Bytes.human(bytesPerSecond);
    }

    private List<String> row(String first, FileUser user, String... last) {
        return Stream.concat(Stream.of(first, user.hasProgram() ? user.getProgram() : "?", pid(user.getPid()),
                user.hasUid() ? user(user.getUid()) : "?", (user.getUnconfirmed() ? "perhaps " : "") + user.getNode()), Stream.of(last))
                .toList();
    }

    private String user(int uid) {
        return userNames.getOrDefault(Integer.toUnsignedLong(uid), Integer.toUnsignedString(uid));
    }

    private static String pid(int pid) {
        return pid == 0 ? "?" : Integer.toUnsignedString(pid);
    }

    private static String path(String path, long ino) {
        return path.isEmpty() ? "inode " + Long.toUnsignedString(ino) : path;
    }

    private static String state(FileUser user) {
        return user.hasWaitedMillis() ? "waits " + Ages.text(Duration.ofMillis(user.getWaitedMillis())) : "holds";
    }

    private static String kind(FileUser.Lock lock) {
        return lock.getKind() + (lock.getWrite() ? " write" : " read") + (lock.getFirstByte() == 0 && !lock.hasLastByte() ? ""
                : " " + lock.getFirstByte() + "-" + (lock.hasLastByte() ? Long.toString(lock.getLastByte()) : "end"));
    }
}
