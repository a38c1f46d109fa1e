package dev.cairn.node.cli.nodes;

import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.DryRun;
import dev.cairn.node.cli.Rate;
import dev.cairn.proto.ClusterCopies;
import dev.cairn.proto.ClusterDevice;
import dev.cairn.replication.map.Code;
import dev.cairn.replication.planner.Spread;
import dev.cairn.text.Ages;
import dev.cairn.text.Bytes;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.function.BiConsumer;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "copies", description = {"Shows or sets how many copies the volume keeps, and how it repairs them.", "",
        "Copies lie on different machines, or on different devices while there is one machine. A volume that has too few of those",
        "keeps as many copies as it can. Copies are made and dropped in the background. 0 restores a default.",
        "Parity needs K+M disks, and stores (K+M)/K bytes for a byte. Data is converted in place; --dry-run shows space and protection.",
        "See docs/operations/disks.md."})
final class CopiesCommand extends Cairn.Subcommand {
    private static final Duration WITHIN = Duration.ofMinutes(2);

    @Option(names = "--data", paramLabel = "FORM",
            description = "Copies of file data, or parity as K+M: K is 2, 4 or 8, and any M disks may die, up to 3. Default: 2.")
    String data;

    @Option(names = "--metadata", paramLabel = "N",
            description = "Copies of metadata, at least 2. Default: 3 where there is room.")
    Integer metadata;

    @Option(names = "--metadata-on", paramLabel = "WHERE",
            description = "Devices to prefer for metadata and journal: NR,... or any. Default: auto, the SSDs beside hard disks.")
    String metadataOn;

    @Option(names = "--rate", paramLabel = "SIZE", description = "What repair may copy per second in all. Default: 200M for each device.")
    Rate rate;

    @Option(names = "--priority", paramLabel = "WHO",
            description = "Who comes first on a busy disk or link: programs or repair. The other keeps a fifth. Default: programs.")
    String priority;

    @Option(names = "--rebuild-after", paramLabel = "SECONDS", converter = Seconds.class,
            description = "How long a device may be out before its copies are rebuilt elsewhere. Default: 900.")
    Integer rebuildAfterSeconds;

    @Option(names = "--reserve", paramLabel = "DISKS",
            description = "Keep room to rebuild so many dead disks. The size in df shrinks by that. 0 keeps none, without a warning.")
    Integer reservedDisks;

    @Option(names = "--warn-full", paramLabel = "PERCENT",
            description = "Raise nearly-full when so much of the space is used. 100 turns that warning off. Default: 90.")
    Integer warnFullPercent;

    @Option(names = "--force", description = "Ask for more copies or a reserve even if they do not fit. Such copies leave no free space.")
    boolean force;

    @Mixin
    DryRun dryRun;

    @Option(names = "--json", description = "Print JSON.")
    boolean json;

    @Parameters(paramLabel = "DIR", description = "The mount point.")
    Path dirArgument;

    /// @param query see `AdminHttp`
    static ClusterCopies order(NodeClient node, String query) throws IOException {
        return node.order("/copies?" + query, WITHIN, ClusterCopies.newBuilder()).build();
    }

    /// A dry run that nodes before version 0.5 lack. A real run goes on without it, and the result is empty then.
    static Optional<ClusterCopies> tryOrder(NodeClient node, String query, DryRun dryRun) throws IOException {
        try {
            return Optional.of(order(node, query));
        } catch (CommandFailure refused) {
            if (!refused.getMessage().startsWith("want do=")) {
                throw refused;
            }
            if (dryRun.wanted) {
                throw new CommandFailure("the node's version lacks this dry run; run 'cairn restart DIR' first", refused);
            }
            return Optional.empty();
        }
    }

    /// @param tried the present state, with the outcome of the dry run
    private void announce(ClusterCopies tried, Path dir) {
        var after = tried.getOutlook().getDataForm();
        if (tried.hasParity() || after.contains("+")) {
            if (!after.equals(tried.getDataForm())) {
                print("Data is converted in place from %s to %s.%s", CopiesText.form(tried.getDataForm()), CopiesText.form(after),
                        tried.hasParity() ? "" : " Parity needs format 5, which Cairn 0.4 cannot open, and which stays for good.");
            }
        } else if (tried.hasDataCopiesAfter()) {
            announce("data", tried.getDataCopies(), tried.getDataCopiesAfter());
        }
        if ((data != null || metadata != null || reservedDisks != null) && tried.hasOutlook()) {
            print("With %s the volume survives %s.", CopiesText.form(after), tried.getOutlook().getSurvives());
            print("%s", advice().withDir(dir).complete(SizeOutlook.text(tried.getOutlook())));
        }
        if (tried.getOutlook().getConversionRounds() > 1) {
            print("The conversion takes about %d rounds. Each borrows half of the free space, and ends with a walk over all files.",
                    tried.getOutlook().getConversionRounds());
        }
        if (metadata != null) {
            announce("metadata", tried.getOwnDisks() ? tried.getMetadataCopiesWanted() : tried.getMetadataCopies(),
                    metadata == 0 ? Spread.METADATA_COPIES : metadata);
        }
        if (metadataOn != null) {
            print("Metadata moves to the devices that --metadata-on %s prefers, if there are any.", metadataOn);
        }
        if (rate != null) {
            print("Rebuilds and moves copy %s.", rate.equals(Rate.NONE) ? "at the default rate"
                    : "at most " + Bytes.human(rate.bytesPerSecond()) + " a second");
        }
        if (priority != null) {
            print("On a busy disk, %s first.", priority.equals("repair") ? "the repair comes" : "programs come");
        }
        if (rebuildAfterSeconds != null && rebuildAfterSeconds > 0) {
            print("The copies of an absent disk are rebuilt after %s.", Ages.text(Duration.ofSeconds(rebuildAfterSeconds)));
        }
        if (tried.getShortfallBytes() > 0) {
            print("%s of copies find no room.", Bytes.human(tried.getShortfallBytes()));
        }
    }

    private void announce(String space, int before, int after) {
        if (before != after) {
            print("The copies of %s go from %d to %d.%s", space, before, after, after > before ? ""
                    : " Until a scrub has verified those that stay, --%s %d takes that back.".formatted(space, before));
        }
    }

    private String setting(String option, String name, Integer value) {
        if (value != null && value < 0) {
            throw usage("%s is %d: want a number from 0 on".formatted(option, value));
        }
        return value == null ? "" : "&%s=%d".formatted(name, value);
    }

    @Override
    public void run() throws IOException {
        if (metadataOn != null && !metadataOn.matches("auto|any|[0-9]{1,9}(,[0-9]{1,9})*")) {
            throw usage("--metadata-on is %s: want auto, any, or numbers of devices with commas".formatted(metadataOn));
        }
        if (priority != null && !priority.matches("programs|repair")) {
            throw usage("--priority is %s: want programs or repair".formatted(priority));
        }
        if (warnFullPercent != null && warnFullPercent > 100) {
            throw usage("--warn-full is %d: want at most 100".formatted(warnFullPercent));
        }
        var code = Optional.ofNullable(data).map(form -> parsed(() -> Code.parse(form), why -> "--data is %s: %s".formatted(form, why)));
        var settings = code.map(form -> "&data=" + form.toString().replace("+", "%2B")).orElse("")
                + setting("--metadata", "metadata", metadata) + setting("--reserve", "reserve", reservedDisks)
                + (metadataOn == null ? "" : "&metadata_on=" + metadataOn) + (priority == null ? "" : "&priority=" + priority)
                + setting("--warn-full", "warn_full", warnFullPercent)
                + setting("--rebuild-after", "rebuild_after", rebuildAfterSeconds) + (rate == null ? "" : "&rate=" + rate.bytesPerSecond());
        var dir = environment().absolute(dirArgument);
        var node = NodeClient.mountedAt(environment(), dir);
        if (!settings.isEmpty()) {
            var tried = tryOrder(node, "do=try-set&force=" + force + settings, dryRun);
            if (tried.isEmpty() && code.filter(Code::hasParity).isPresent()) {
                throw new CommandFailure("the node's version lacks parity; run 'cairn restart DIR' on each machine first");
            }
            if (reservedDisks != null && tried.filter(answer -> !answer.getRebuildForecast().isEmpty()).isEmpty()) {
                throw new CommandFailure("the node's version lacks the reserve; run 'cairn restart DIR' on each machine first");
            }
            if (priority != null && tried.filter(answer -> !answer.getPriority().isEmpty()).isEmpty()) {
                throw new CommandFailure("the node's version lacks --priority; run 'cairn restart DIR' on each machine first");
            }
            if (warnFullPercent != null && tried.filter(answer -> answer.getWarnFullPercent() > 0).isEmpty()) {
                throw new CommandFailure("the node's version lacks --warn-full; run 'cairn restart DIR' on each machine first");
            }
            tried.filter(_ -> !json).ifPresent(answer -> announce(answer, dir));
            if (dryRun.stops(this)) {
                tried.filter(_ -> json).ifPresent(this::json);
                return;
            }
        }
        var copies = order(node, settings.isEmpty() ? "do=list" : "do=set&force=" + force + settings);
        if (code.equals(Optional.of(Code.replicas(1))) && copies.getOwnDisks()) {
            progress().warn("with one copy, each bad sector or dead disk costs files; "
                    + "the other copies are dropped when a scrub has verified the one that stays");
        }
        if (json) {
            json(copies);
            return;
        }
        print("%-10s %s", "data", copies.hasParity() ? CopiesText.form(copies.getDataForm())
                : kept(copies, copies.getDataCopies(), copies.getDataCopiesWanted()));
        var preferred = copies.getDevicesList().stream().filter(ClusterDevice::getPreferredForMetadata)
                .map(device -> "device " + device.getNr()).toList();
        print("%-10s %s%s", "metadata", kept(copies, copies.getMetadataCopies(), copies.getMetadataCopiesWanted()),
                preferred.isEmpty() ? "" : "; preferably on " + String.join(", ", preferred));
        if (copies.getOwnDisks()) {
            print("%-10s after a device has been out for %s, at up to %s/s", "rebuild",
                    Ages.text(Duration.ofSeconds(copies.getRebuildAfterSeconds())), Bytes.human(copies.getRepairBytesPerSecondMax()));
        }
        if (copies.getOwnDisks() && !copies.getPriority().isEmpty()) {
            print("%-10s %s first on a busy disk", "priority", copies.getPriority().equals("repair") ? "repair comes" : "programs come");
        }
        if (copies.getWarnFullPercent() > 0) {
            print("%-10s %s", "warn-full", copies.getWarnFullPercent() == 100 ? "never" : "at " + copies.getWarnFullPercent() + "%");
        }
        BiConsumer<String, String> line = (topic, text) -> {
            if (!topic.equals("copies")) {
                print("%-10s %s", topic, advice().withDir(dir).complete(text));
            }
        };
        CopiesText.summary(copies, line);
        CopiesText.forPair(copies, line);
    }

    private static String kept(ClusterCopies copies, int now, int wanted) {
        return now + (now == 1 ? " copy" : " copies")
                + (copies.getOwnDisks() && now < wanted ? "; %d when there are enough machines".formatted(wanted) : "");
    }
}
