package dev.cairn.node.cli.files;

import dev.cairn.linux.FileNames;
import dev.cairn.node.cli.Cairn;
import dev.cairn.proto.BenchReport;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "bench",
        description = {"Measures the speed of mounts or any other directories, side by side.", "",
            "One client creates, lists, renames, writes, reads and deletes files in a directory of its own, which it deletes. Each",
            "figure is the median of the rounds; the directories take turns, so that other load affects them equally."})
final class BenchCommand extends Cairn.Subcommand {
    @Parameters(arity = "1..*", paramLabel = "DIR", description = "Where to measure.")
    List<Path> dirs;

    @Option(names = {"-n", "--files"}, paramLabel = "N", defaultValue = "3000", description = "Files per phase. Default: ${DEFAULT-VALUE}.")
    int files;

    @Option(names = {"-m", "--large"}, paramLabel = "MIB", defaultValue = "256", description = "Size of the large file in MiB. Default: ${DEFAULT-VALUE}.")
    int largeMib;

    @Option(names = {"-r", "--rounds"}, paramLabel = "N", defaultValue = "3", description = "Number of rounds, after one to warm up. Default: ${DEFAULT-VALUE}.")
    int rounds;

    @Option(names = "--json", description = "Print JSON.")
    boolean json;

    @Override
    public void run() throws IOException {
        if (files < 1 || largeMib < 1 || rounds < 1) throw usage("--files, --large and --rounds are at least 1");
        var rates = new ArrayList<Map<DirectoryBench.Phase, List<Double>>>();
        for (var _ : dirs) rates.add(new EnumMap<>(DirectoryBench.Phase.class));
        for (int round = 0; round <= rounds; round++)
            for (int i = 0; i < dirs.size(); i++) {
                var dir = environment().absolute(dirs.get(i));
                try (var bench = new DirectoryBench(dir, files, largeMib)) {
                    for (var phase : DirectoryBench.Phase.values()) {
                        progress().now("%s, %s (round %d of %d)".formatted(dir, phase.text, round, rounds));
                        double rate = bench.run(phase);
                        if (round > 0) rates.get(i).computeIfAbsent(phase, _ -> new ArrayList<>()).add(rate);
                    }
                }
            }
        progress().now("");
        var report = BenchReport.newBuilder();
        for (int i = 0; i < dirs.size(); i++) {
            var directory = report.addDirectoriesBuilder().setDir(FileNames.text(dirs.get(i)));
            rates.get(i).forEach((phase, measured) -> directory.addRatesBuilder().setPhase(phase.text).setUnit(phase.unit).setMedian(median(measured)));
        }
        if (json) json(report);
        else table(report);
    }

    private static double median(List<Double> rates) {
        var sorted = rates.stream().sorted().toList();
        int middle = sorted.size() / 2;
        return sorted.size() % 2 == 1 ? sorted.get(middle) : (sorted.get(middle - 1) + sorted.get(middle)) / 2;
    }

    private void table(BenchReport.Builder report) {
        int width = Math.max(10, dirs.stream().mapToInt(dir -> dir.toString().length()).max().orElse(0));
        var head = new StringBuilder("%-16s %-8s".formatted("", ""));
        for (var dir : dirs) head.append(("  %" + width + "s").formatted(dir));
        print("%s", head);
        for (var phase : DirectoryBench.Phase.values()) {
            var line = new StringBuilder("%-16s %-8s".formatted(phase.text, phase.unit));
            for (var directory : report.getDirectoriesList())
                line.append(("  %" + width + "s").formatted("%,.0f".formatted(directory.getRates(phase.ordinal()).getMedian()).replace(',', ' ')));
            print("%s", line);
        }
    }
}
