package dev.cairn.node.status;

import dev.cairn.proto.HistoryReport;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.List;

/// The last hour of a node in numbers, for its page: a sample every few seconds, the oldest forgotten, about 200 KiB in all.
/// A sample is one number for each of [#COLUMNS]. Counters are as they stand: whoever draws them takes differences, and takes
/// one that has fallen for one that began again.
final class History {
    static final List<String> COLUMNS = List.of("at_millis",
            "metadata_total", "metadata_used", "metadata_free", "metadata_reserved", "metadata_held",
            "data_total", "data_used", "data_free", "data_reserved", "data_held",
            "inodes", "mounts", "commits", "commit_micros", "requests", "request_micros", "waiting", "merge_debt", "enospc",
            "online", "offline", "contents_waits", "copied", "released", "staged",
            "read_bytes", "written_bytes", "volume_read_bytes", "volume_written_bytes", "repair_bytes_left", "scrub_bytes_left");

    private final int samplesMax;
    private final int intervalSeconds;
    private final ArrayDeque<long[]> samples = new ArrayDeque<>();

    History(int samplesMax, int intervalSeconds) {
        this.samplesMax = samplesMax;
        this.intervalSeconds = intervalSeconds;
    }

    synchronized void add(long... sample) {
        if (sample.length != COLUMNS.size()) throw new IllegalArgumentException(sample.length + " numbers for " + COLUMNS.size() + " columns");
        if (samples.size() == samplesMax) samples.removeFirst();
        samples.addLast(sample);
    }

    /// Samples taken after `millis`, oldest first, so that a page that stays open asks for what is new only.
    synchronized HistoryReport since(long millis) {
        var report = HistoryReport.newBuilder().setIntervalSeconds(intervalSeconds).addAllColumns(COLUMNS);
        for (var sample : samples)
            if (sample[0] > millis) report.addRows(HistoryReport.Sample.newBuilder().addAllValues(Arrays.stream(sample).boxed().toList()));
        return report.build();
    }
}
