package dev.cairn.node.cluster;

import static java.nio.charset.StandardCharsets.UTF_8;

import dev.cairn.maintenance.scrub.Scrubber;
import dev.cairn.proto.ScrubReport;
import dev.cairn.proto.ScrubSummary;
import dev.cairn.quorum.journal.FileTree;
import dev.cairn.text.Json;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Locale;
import java.util.Optional;
import java.util.concurrent.Executor;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The newest finished scrub of any node. Each node passes it on and keeps it in a file, so it outlives the machine that ran it.
public final class LastScrub {
    private static final Logger LOG = LoggerFactory.getLogger(LastScrub.class);
    /// A scrub from a machine whose clock is far ahead would hide all later ones.
    private static final Duration AHEAD_MAX = Duration.ofHours(1);

    private final Path file;
    private final Executor disk;
    private volatile ScrubSummary newest = ScrubSummary.getDefaultInstance();

    /// @param disk writes the file, one task after the other
    public LastScrub(Path file, Executor disk) {
        this.file = file;
        this.disk = disk;
        try {
            if (Files.exists(file)) {
                newest = Json.read(Files.readString(file), ScrubSummary.newBuilder()).build();
            }
        } catch (IOException e) {
            LOG.warn("cannot read {} ({}); other nodes will tell this one of the last scrub", file, e.getMessage());
        }
    }

    /// The scrub that a node's scrubber runs, or ran last.
    public static ScrubSummary summary(String node, ScrubReport report) {
        var summary = ScrubSummary.newBuilder().setNode(node).setState(report.getState().name().toLowerCase(Locale.ROOT))
                .setFiles(report.getProgress().getFiles()).setDoneBytes(report.getProgress().getDoneBytes())
                .setTotalBytes(report.getProgress().getTotalBytes()).setDamaged(Scrubber.unrepaired(report));
        if (report.getState() == ScrubReport.State.FINISHED && !Scrubber.isComplete(report)) {
            summary.setState("incomplete");
        }
        return summary.setStartedSec(report.getStartedSec())
                .setFinishedSec(Scrubber.isComplete(report) ? report.getFinishedSec() : 0).build();
    }

    /// Takes note of this node's own scrubber. Once that has begun another pass, it knows only when the last one ended.
    public void consider(String node, ScrubReport report, long nowSeconds) {
        consider(Scrubber.isComplete(report) ? summary(node, report)
                : ScrubSummary.newBuilder().setNode(node).setState("finished").setFinishedSec(report.getFinishedSec()).build(), nowSeconds);
    }

    public synchronized void consider(ScrubSummary scrub, long nowSeconds) {
        long latest = nowSeconds + AHEAD_MAX.toSeconds();
        long known = newest.getFinishedSec() > latest ? 0 : newest.getFinishedSec();
        if (scrub.getFinishedSec() > known && scrub.getFinishedSec() <= latest) {
            newest = scrub;
            disk.execute(this::save);
        }
    }

    public Optional<ScrubSummary> get() {
        return Optional.of(newest).filter(scrub -> scrub.getFinishedSec() > 0);
    }

    private void save() {
        try {
            FileTree.replace(file, file.getFileName() + ".new", (Json.sparse(newest) + "\n").getBytes(UTF_8));
        } catch (IOException e) {
            LOG.warn("cannot write {} ({}); after a restart this node may show an older scrub", file, e.getMessage());
        }
    }
}
