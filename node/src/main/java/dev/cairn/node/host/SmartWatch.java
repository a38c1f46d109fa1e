package dev.cairn.node.host;

import dev.cairn.block.DiskIdentity;
import dev.cairn.linux.ChildProcess;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.status.Condition;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.node.status.Subject;
import dev.cairn.proto.SmartRecord;
import dev.cairn.proto.SmartRecords;
import dev.cairn.text.Json;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Knows each disk as good, decaying or unknown. Only the disk's answer or the operator ends a warning, and a file keeps it.
@NullMarked
final class SmartWatch {
    private static final Logger LOG = LoggerFactory.getLogger(SmartWatch.class);
    private static final String FILE = "smart.json";
    private static final Duration ANSWER_WITHIN = Duration.ofMinutes(1);

    /// @param kernelId the serial number as the kernel knows it, or else the path
    record Answer(Path drive, String kernelId, Optional<SmartReport> report, String whySilent) {}

    private final StateDirectory state;
    private volatile SmartRecords records = SmartRecords.getDefaultInstance();
    private volatile List<Answer> latest = List.of();
    private SmartRecords stored;

    SmartWatch(StateDirectory state) {
        this.state = state;
        var file = state.dir().resolve(FILE);
        try {
            if (Files.exists(file)) {
                records = Json.read(Files.readString(file), SmartRecords.newBuilder()).build();
            }
        } catch (IOException e) {
            LOG.warn("cannot read {} ({}); the disks' defects are counted from now on", file, e.getMessage());
        }
        stored = records;
    }

    static Answer ask(Path drive) {
        var serial = DiskIdentity.of(drive).serial();
        var kernelId = serial.isEmpty() ? drive.toString() : serial;
        try {
            var result = ChildProcess.run(List.of("smartctl", "--json", "--info", "--health", "--attributes", "--log=error",
                    "--log=selftest", drive.toString()), ANSWER_WITHIN);
            return result.late() ? new Answer(drive, kernelId, Optional.empty(), "smartctl has not ended in time")
                    : new Answer(drive, kernelId, Optional.of(SmartReport.parse(result.output())), "");
        } catch (IOException e) {
            return new Answer(drive, kernelId, Optional.empty(), String.valueOf(e.getMessage()));
        }
    }

    /// @param answers of all drives that the node uses
    synchronized void update(List<Answer> answers) throws IOException {
        apply(records, answers);
    }

    /// Makes the last answers the baseline, and forgets the disks that gave none.
    synchronized void clear() throws IOException {
        apply(SmartRecords.getDefaultInstance(), latest);
    }

    private void apply(SmartRecords before, List<Answer> answers) throws IOException {
        var next = SmartRecords.newBuilder();
        before.getDisksMap().forEach((serial, disk) -> next.putDisks(serial, answers.stream()
                .filter(answer -> answer.report.isEmpty() && answer.kernelId.equals(disk.getKernelId())).findFirst()
                .map(silent -> disk.toBuilder().setName(name(silent, serial)).setWhySilent(silent.whySilent).setInUse(true))
                .orElseGet(() -> disk.toBuilder().setInUse(false)).build()));
        answers.forEach(answer -> answer.report.ifPresent(report -> {
            var serial = report.serial().isEmpty() ? answer.kernelId : report.serial();
            var baseline = new TreeMap<>(before.getDisksOrDefault(serial, SmartRecord.getDefaultInstance()).getBaselineMap());
            report.defects().forEach((name, count) -> baseline.merge(name, count, Math::min));
            next.putDisks(serial, SmartRecord.newBuilder().setKernelId(answer.kernelId).setName(name(answer, serial)).setInUse(true)
                    .putAllBaseline(baseline).addAllSigns(report.decaySince(baseline)).build());
        }));
        latest = answers;
        var updated = next.build();
        records = updated;
        if (!updated.equals(stored)) {
            state.store(FILE, Json.sparse(updated) + "\n");
            stored = updated;
        }
    }

    private static String name(Answer answer, String serial) {
        return "%s (serial %s)".formatted(answer.drive, serial);
    }

    List<Condition> conditions() {
        var found = new ArrayList<Condition>();
        for (var entry : records.getDisksMap().entrySet()) {
            var disk = entry.getValue();
            var drive = Subject.Kind.SERIAL.named(entry.getKey());
            if (disk.getInUse() && disk.getSignsCount() > 0) {
                found.add(new Condition(Name.DISK_DECAYING, disk.getName() + " reports " + String.join(", ", disk.getSignsList()))
                        .about(drive));
            }
            if (disk.getInUse() && !disk.getWhySilent().isEmpty()) {
                found.add(new Condition(Name.SMART_UNREADABLE, disk.getName() + " no longer answers: " + disk.getWhySilent()).about(drive));
            }
        }
        return found;
    }

    Stream<String> unwatched() {
        return latest.stream().filter(answer -> answer.report.isEmpty())
                .map(answer -> "%s is not watched through SMART: %s".formatted(answer.drive, answer.whySilent));
    }
}
