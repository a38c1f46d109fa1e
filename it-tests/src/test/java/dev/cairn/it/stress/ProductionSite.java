package dev.cairn.it.stress;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.it.AgeingDirectory;
import dev.cairn.it.DebianTool;
import dev.cairn.it.MovedClock;
import dev.cairn.it.OwnedCluster.Machine;
import dev.cairn.it.TestVolume;
import dev.cairn.it.posix.Posix;
import dev.cairn.proto.ClusterDevice;
import dev.cairn.proto.ClusterReport;
import dev.cairn.proto.NodeReport;
import dev.cairn.proto.TierSummary;
import dev.cairn.text.Json;
import dev.cairn.tier.TierDirectory;
import dev.cairn.transaction.SnapshotPeriod;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.awaitility.core.ThrowingRunnable;

/// A site that follows `docs/getting-started/production.md`, so that a test meets all features at once. `docs/design/stress-test.md`
/// lists what it has. Closing it fails if its light program has met an error.
public final class ProductionSite extends OwnedNodes {
    public static final String TIER = "offsite";

    private static final int DISKS_PER_MACHINE = 3;
    private static final int FULL_PERCENT = 80;
    private static final long AGED_MEDIAN_BYTES = 256 << 10;
    private static final long DOCUMENT_MEDIAN_BYTES = 32 << 10;
    /// Only the documents have contents. Writing, scrubbing and encrypting the whole volume would double the cost of a start.
    private static final long DOCUMENTS_BYTES = 16 << 20;
    private static final Duration RELEASE_AFTER = Duration.ofDays(30);
    private static final Duration COPY_DUE_AFTER = Duration.ofMinutes(2);
    private static final String OFFLINE_FILE = "offline";
    private static final byte[] OFFLINE_CONTENTS = "nobody has read this for a month\n".repeat(10_000).getBytes(UTF_8);

    /// The tier's directory and its key outlive [#destroy].
    public final Path store = scratch().folder("store");
    public final Path key = scratch().dir.resolve("tier.key");

    private final Path notifier = scratch().dir.resolve("notify");
    private final Path mailbox = scratch().file("mailbox", 0);
    private final Path agentLog = scratch().file("agent.log", 0);
    private final MovedClock clock;
    private final SiteClients clients = new SiteClients(this);
    private List<Long> agedFiles;
    private List<Long> documents;
    /// Each is null while it does not run.
    private Process agent;
    private LightProgram program;

    ProductionSite() throws IOException {
        clock = new MovedClock(scratch(), store);
        cluster.addToEnvironment(clock.environment());
    }

    /// Returns a healthy site with its first scrub, snapshots and restore point. Skips the test on a machine that cannot have one.
    public static ProductionSite start() throws IOException {
        return startFilledTo(FULL_PERCENT);
    }

    /// The same for a test that needs more room.
    public static ProductionSite startFilledTo(int fullPercent) throws IOException {
        return make(fullPercent, false);
    }

    /// The same with [SiteClients], which take three more JVMs.
    public static ProductionSite startWithClients() throws IOException {
        return make(FULL_PERCENT, true);
    }

    private static ProductionSite make(int fullPercent, boolean hasClients) throws IOException {
        assumePossible();
        var site = new ProductionSite();
        try {
            site.makeVolume();
            site.age(fullPercent);
            if (hasClients) {
                site.clients.start();
            }
            site.goLive();
            return site;
        } catch (IOException | RuntimeException | Error e) {
            try (site) {
                throw e;
            }
        }
    }

    static void assumePossible() {
        assumeTrue(Posix.isRoot() && Files.isWritable(Path.of("/dev/fuse")), "needs root and /dev/fuse");
        DebianTool.assumeInstalled("gcc", "gcc libc6-dev");
    }

    // ---- the checklist

    @Override
    int firstMortal() {
        return 1;
    }

    @Override
    long diskBytes() {
        return 128 << 20;
    }

    @Override
    Object[] upOptions(Machine machine) throws IOException {
        var options = new ArrayList<Object>(List.of("-o", "nosuid,nodev,notify=" + notifier));
        for (int i = 0; i < DISKS_PER_MACHINE; i++) {
            options.addAll(List.of("--device", newDisk(machine, diskBytes())));
        }
        return options.toArray();
    }

    @Override
    void makeVolume() throws IOException {
        Files.writeString(notifier, "#!/bin/sh\nprintf 'Subject: %%s\\n%%s\\n\\n' \"$1\" \"$(cat)\" >> '%s'\n".formatted(mailbox));
        Files.setPosixFilePermissions(notifier, PosixFilePermissions.fromString("rwx------"));
        // Just after midnight, no hour or day ends by itself during a test.
        clock.advance(Duration.between(now(), now().truncatedTo(ChronoUnit.DAYS).plus(Duration.ofDays(1).plusMinutes(1))));
        super.makeVolume();
        // The founder has the server, and tests should be free to kill that.
        Collections.reverse(machines);
        awaitProtected();
        order("copies", "--reserve", 1, mount());
        order("notify", "--test", mount());
        assertThat(notifications()).contains("test");
    }

    /// The tier gets one file. A month passes, in which the volume fills.
    void age() throws IOException {
        age(FULL_PERCENT);
    }

    private void age(int fullPercent) throws IOException {
        order("tier", "key", "new", key);
        run("tier", "add", "--key", key, TIER, store, mount()).orFail();
        addToPolicy("release.after = " + RELEASE_AFTER.toDays() + " days");
        Files.write(mount().resolve(OFFLINE_FILE), OFFLINE_CONTENTS);
        clock.advance(COPY_DUE_AFTER);
        startAgent();
        awaitTier("the first copy", tier -> tier.getCopiedFiles() > 0);
        stopAgent();

        // Whether the month would start a scrub depends on the nodes' uptime.
        order("scrub", "schedule", "--days", 0, mount());
        clock.advance(RELEASE_AFTER.plusDays(1));
        run("tier", "confirm", "--clock", TIER, mount()).orFail();
        long usedBytes = Files.getFileStore(mount()).getTotalSpace() * fullPercent / 100;
        agedFiles = AgeingDirectory.age(mount().resolve("aged"), AGED_MEDIAN_BYTES, usedBytes - DOCUMENTS_BYTES);
        documents = AgeingDirectory.populate(mount().resolve("documents"), DOCUMENT_MEDIAN_BYTES, DOCUMENTS_BYTES);
    }

    void goLive() throws IOException {
        order("snapshot", "schedule", "--hourly", 24, "--daily", 7, mount());
        order("scrub", "start", "--wait", mount());
        order("scrub", "schedule", "--days", 7, mount());
        advance(COPY_DUE_AFTER);
        startAgent();
        awaitTier("the copies of all files", tier -> tier.getCopiedFiles() > agedFiles.size() + documents.size() + clients.fileCount());
        awaitTier("the first restore point", tier -> hasPointSince(tier, now().truncatedTo(ChronoUnit.DAYS)));
        await("the release of the unused file", () -> assertThat(order("find", mount(), "-offline")).contains(OFFLINE_FILE));
        program = new LightProgram(Files.createDirectory(mount().resolve("program")));
        awaitHealthy();
        Files.writeString(mailbox, "");
    }

    /// Of two lines for one setting, the later counts.
    public void addToPolicy(String line) throws IOException {
        Files.writeString(TierDirectory.of(mount(), TIER).policyFile(), line + "\n", StandardOpenOption.APPEND);
    }

    // ---- machines and commands

    /// The first one has the agent and the light program, so kill only the others.
    public List<Machine> machines() {
        return List.copyOf(machines);
    }

    /// The first machine's mount.
    public Path mount() {
        return mount(0);
    }

    /// A further machine on the site's clock, for another volume. Nothing runs there yet, and it outlives [#destroy].
    public Machine spareMachine() throws IOException {
        return newMachine();
    }

    /// A directory outside the volume, which closing the site removes.
    public Path folder(String name) throws IOException {
        return scratch().folder(name);
    }

    /// Gives a process the site's clock, and a JVM that starts quickly.
    public Map<String, String> environment() {
        var environment = new HashMap<>(clock.environment());
        environment.put("CAIRN_HEAP", "384m " + TestVolume.QUICK_START);
        return environment;
    }

    /// Runs a command in a process with the site's clock. [Machine#cairn] is cheaper, but has the real one.
    public TestVolume.Ran run(Object... words) {
        return TestVolume.run(Duration.ofMinutes(5), environment(), commandLine(words));
    }

    private static String[] commandLine(Object... words) {
        return Stream.concat(Stream.of(TestVolume.launcher()), Stream.of(words).map(Object::toString)).toArray(String[]::new);
    }

    /// Returns the output of a command that reads no clock, and has to succeed.
    private String order(Object... words) {
        return machines.getFirst().cairn(words).orFail().out();
    }

    // ---- time

    @Override
    public Instant now() {
        return clock.instant();
    }

    /// Moves the clock, and waits for the scheduled snapshots of the new time. A tier distrusts a step of more than 26 hours.
    public void advance(Duration time) {
        clock.advance(time);
        await("the scheduled snapshots", () -> assertThat(order("snapshot", "list", mount())).contains(
                SnapshotPeriod.HOURLY.nameAt(now().getEpochSecond()), SnapshotPeriod.DAILY.nameAt(now().getEpochSecond())));
    }

    /// Moves the clock by a day, and waits for that day's snapshots and for its complete restore point. The agent runs afterwards.
    public void nextDay() throws IOException {
        // A running agent would look for due work only every 30 s, and for expired files every ten minutes. A new one looks at once.
        stopAgent();
        advance(Duration.ofDays(1));
        var due = now();
        // After the step the agent seems a day behind, and would put the point off until its second look.
        startAgent("tier", "run", "--point", TIER, mount());
        awaitTier("the day's restore point", tier -> hasPointSince(tier, due));
    }

    private static boolean hasPointSince(TierSummary tier, Instant time) {
        return tier.getStanding().getPointSec() >= time.getEpochSecond() && !tier.getStanding().getPointUnderWay();
    }

    private void awaitTier(String what, Predicate<TierSummary> condition) {
        await(what, () -> assertThat(report().getTiersList()).anyMatch(tier -> tier.getName().equals(TIER) && condition.test(tier)));
    }

    // ---- faults

    public void startAgent() throws IOException {
        startAgent("tier", "run", TIER, mount());
    }

    private void startAgent(Object... words) throws IOException {
        stopAgent();
        var builder = new ProcessBuilder(commandLine(words)).redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.appendTo(agentLog.toFile()));
        builder.environment().putAll(environment());
        agent = builder.start();
    }

    public void stopAgent() {
        if (agent != null) {
            agent.destroyForcibly();
            Run.await("the end of the agent", () -> !agent.isAlive());
            agent = null;
        }
    }

    /// The disk loses all its contents under its running node. Returns when the volume has noticed; a rebuild is due 15 minutes later.
    public void failDisk(ClusterDevice disk) throws IOException {
        Files.write(Path.of(disk.getPath()), new byte[0]);
        await("the failure of " + disk.getPath(), () -> assertThat(copies().getDevicesList())
                .anyMatch(found -> found.getNr() == disk.getNr() && !found.getState().equals("in")));
    }

    /// Ends the light program, kills the agent and the machines, and deletes their disks and state directories.
    public void destroy() throws IOException {
        clients.assertNoError();
        clients.stop();
        stopProgram();
        stopAgent();
        while (!machines.isEmpty()) {
            machines.removeLast().destroy();
        }
    }

    // ---- what the operator sees

    /// The cluster as `cairn status --json` has it.
    public ClusterReport report() throws IOException {
        return Json.read(machines.getFirst().cairn("status", "--json", "--state", state(0).dir()).out(), NodeReport.newBuilder())
                .getCluster();
    }

    /// The notifications since the start. Each begins with a line `Subject: …`.
    public String notifications() throws IOException {
        return Files.readString(mailbox);
    }

    /// Waits until all data has its verified replicas, and none moves.
    public void awaitProtected() {
        await("full protection", () -> assertThat(copies()).matches(copies -> copies.getSurvivesMachines() == 1
                && copies.getUnderprotectedBytes() == 0 && !copies.hasRepair() && copies.getUnverifiedDevicesCount() == 0, "at rest"));
    }

    public void awaitHealthy() {
        await("health", () -> {
            // A node that nobody asks looks at the tier only once a minute.
            machines.forEach(Machine::status);
            assertThat(report().getConditionsList()).isEmpty();
        });
    }

    /// Repeats an assertion for up to three minutes. An error of the light program or the agent's end fails at once.
    public void await(String what, ThrowingRunnable assertion) {
        Run.awaiting(what).failFast(this::assertRunning).untilAsserted(assertion);
    }

    private void assertRunning() throws IOException {
        clients.assertNoError();
        if (program != null) {
            program.assertNoError();
        }
        if (agent != null && !agent.isAlive()) {
            throw new AssertionError("the agent has ended: " + Files.readString(agentLog));
        }
    }

    /// Reads the files that the site began with: in a mount, a snapshot, or a restored or mirrored tree. That stages the offline one.
    public void assertFilesIn(Path root) throws IOException {
        assertThat(AgeingDirectory.check(root.resolve("aged"), true)).as("the aged files in %s", root).isEqualTo(agedFiles);
        assertThat(AgeingDirectory.check(root.resolve("documents"), false)).as("the documents in %s", root).isEqualTo(documents);
        Answers.same("the offline file", Files.readAllBytes(root.resolve(OFFLINE_FILE)), OFFLINE_CONTENTS);
    }

    // ---- the end

    /// Leaves only what a test has added to the volume.
    void empty() throws IOException {
        assertRunning();
        stopProgram();
        stopAgent();
        order("snapshot", "schedule", "--hourly", 0, "--daily", 0, mount());
        TestVolume.shell("cd '%s'; rm -r aged documents program %s .cairn".formatted(mount(), OFFLINE_FILE)).orFail();
    }

    private void stopProgram() {
        var running = program;
        program = null;
        if (running != null) {
            running.stop();
        }
    }

    @Override
    public void close() throws IOException {
        try {
            System.out.printf("The agent's log:%n%s%nThe notifications:%n%s", Files.readString(agentLog), notifications());
            stopProgram();
            clients.assertNoError();
        } finally {
            clients.stop();
            super.close();
        }
    }
}
