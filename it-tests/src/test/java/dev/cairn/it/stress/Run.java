package dev.cairn.it.stress;

import static dev.cairn.it.posix.Posix.SELF;
import static dev.cairn.it.stress.Answers.ok;

import dev.cairn.fuse.admin.AdminIoctl;
import dev.cairn.it.MemoryBucket;
import dev.cairn.it.Scratch;
import dev.cairn.it.posix.Linux;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.Space;
import dev.cairn.proto.StatVolume;
import dev.cairn.tier.SteppedAgent;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.SequencedMap;
import java.util.SplittableRandom;
import java.util.concurrent.Callable;
import java.util.function.Predicate;
import org.awaitility.Awaitility;
import org.awaitility.core.ConditionFactory;

/// What the steps of one run share: the nodes, the models, the agent, and the random choices.
///
/// The model covers the directory `tree`. A step that needs files of its own makes them in `side`, and removes them.
final class Run implements AutoCloseable {
    static final Duration WAIT_MAX = Duration.ofMinutes(3);
    static final int BLOCK = 4096;
    private static final int REPORTED_STEPS = 25;

    /// A file of the model, by one of its names on one of the mounts.
    record Target(int node, String name, Path path, Model.File file) {}

    /// @param full it was made while the device was full, so it keeps the device full
    record Snapshot(Model model, boolean full) {}

    final Nodes nodes;
    final Model model = new Model();
    /// By name, the oldest first.
    final SequencedMap<String, Snapshot> snapshots = new LinkedHashMap<>();
    final List<ReadSteps.Held> held = new ArrayList<>();
    final MemoryBucket bucket = new MemoryBucket();
    /// It works on the mount of node 0. It stages by itself, and copies and releases when a step says so. Null on a site.
    SteppedAgent agent;
    /// While this is true, a call that needs blocks may get ENOSPC, and offline contents cannot come back.
    boolean full;
    /// The volume has format 6. If this is true before [#begin], the volume gets that format there.
    boolean takesBlocksBack;
    long usedBlocksWhenEmpty;
    SplittableRandom random;

    private final List<String> history = Collections.synchronizedList(new ArrayList<>());
    private int namesGiven;

    Run(Nodes nodes) {
        this.nodes = nodes;
    }

    void begin() throws IOException {
        nodes.makeVolume();
        CopySteps.makeWhole(this);
        if (takesBlocksBack) nodes.cairn(0, "upgrade", "--format", 6, "--state", nodes.state(0).dir()).orFail();
        for (var directory : Model.DIRECTORIES) Files.createDirectories(tree(0).resolve(directory));
        Files.createDirectory(side(0));
        if (!(nodes instanceof ProductionSite)) startAgent();
        commit();
        usedBlocksWhenEmpty = dataSpace(0).getUsed();
    }

    void startAgent() throws IOException {
        if (agent != null) agent.close();
        agent = null;
        agent = new SteppedAgent(nodes.mount(0), "cold", bucket).serveReaders();
    }

    // ---- the history

    void beginStep(String kind, SplittableRandom random) {
        this.random = random;
        history.add("%5d %s%s".formatted(history.size(), full ? "[full] " : "", kind));
    }

    /// Adds to the current step's line in the history.
    void note(Object... details) {
        for (var detail : details) history.set(history.size() - 1, history.getLast() + " " + detail);
    }

    String report() throws IOException {
        var kept = nodes.keepLogs();
        Files.write(kept.resolve("steps"), history);
        var last = history.subList(Math.max(0, history.size() - REPORTED_STEPS), history.size());
        return "The last steps:\n" + String.join("\n", last) + "\nAll steps and the nodes' logs are in " + kept;
    }

    // ---- random choices

    int anyNode() {
        return random.nextInt(nodes.count());
    }

    <T> T anyOf(Collection<T> choices) {
        return List.copyOf(choices).get(random.nextInt(choices.size()));
    }

    boolean oneIn(int count) {
        return random.nextInt(count) == 0;
    }

    /// None of them is zero, so data never looks like a hole.
    byte[] anyBytes(int length) {
        var bytes = new byte[length];
        random.nextBytes(bytes);
        for (int i = 0; i < length; i++) if (bytes[i] == 0) bytes[i] = 1;
        return bytes;
    }

    /// From 1 to `max`; small numbers and whole blocks are frequent.
    int anyLength(int max) {
        int length = 1 + random.nextInt(oneIn(15) ? max : Math.min(max, anyOf(List.of(100, 2 * BLOCK, 40_000, 200_000))));
        return length > BLOCK && oneIn(2) ? length / BLOCK * BLOCK : length;
    }

    String newName() {
        return "n" + namesGiven++;
    }

    String newTreeName() {
        return anyOf(Model.DIRECTORIES) + "/" + newName();
    }

    Target anyFile() {
        return anyFile(_ -> true);
    }

    /// A file that a step can change, and that is not empty unless the device is full.
    Target anyChangeableFile() {
        return anyFile(file -> !file.retained && file.bytes.length > 0);
    }

    /// Makes a new file when no file fits.
    private Target anyFile(Predicate<Model.File> fits) {
        var names = model.files.keySet().stream().filter(name -> isReadable(model.files.get(name)) && fits.test(model.files.get(name)));
        var choices = names.toList();
        return choices.isEmpty() ? NameSteps.newFile(this) : target(anyNode(), anyOf(choices));
    }

    Target target(int node, String name) {
        note("m" + node + ":" + name);
        return new Target(node, name, tree(node).resolve(name), model.files.get(name));
    }

    // ---- the volume

    Path tree(int node) {
        return nodes.mount(node).resolve("tree");
    }

    Path side(int node) {
        return nodes.mount(node).resolve("side");
    }

    Path snapshot(int node, String name) {
        return nodes.mount(node).resolve(".snapshots").resolve(name);
    }

    /// A reader of offline contents waits for as long as the device is full.
    boolean isReadable(Model.File file) {
        return !(full && file.released);
    }

    /// Whether the call has found the device full. Every other error fails the test.
    boolean lacksSpace(String call, long answer) {
        boolean lacks = full && answer == -Linux.ENOSPC;
        if (lacks) note("ENOSPC");
        else ok(call, answer);
        return lacks;
    }

    /// Makes everything durable on all mounts.
    void commit() {
        for (int node = 0; node < nodes.count(); node++) {
            try (var root = Descriptor.open(nodes.mount(node), Linux.O_RDONLY)) {
                ok("fsync of mount " + node, root.fsync());
            }
        }
    }

    Space dataSpace(int node) throws IOException {
        var request = AdminRequest.newBuilder().setStatVolume(StatVolume.getDefaultInstance()).build();
        return AdminIoctl.call(nodes.mount(node), request).getStatVolume().getSpace().getData();
    }

    static void unlink(Path path) {
        ok("unlink " + path, SELF.unlink(path.toString()));
    }

    static void await(String what, Callable<Boolean> condition) {
        awaiting(what).until(condition);
    }

    static ConditionFactory awaiting(String what) {
        return Awaitility.await(what).pollInSameThread().dontCatchUncaughtExceptions().pollDelay(Duration.ZERO)
                .pollInterval(Scratch.BACKOFF).atMost(WAIT_MAX);
    }

    @Override
    public void close() throws IOException {
        nodes.close();
        if (agent != null) agent.close();
    }
}
