package dev.cairn.node.systemd;

import dev.cairn.gateway.HostFiles;
import dev.cairn.linux.MountTable;
import dev.cairn.linux.Systemctl;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.config.ThisUser;
import dev.cairn.node.host.BareMountPoint;
import dev.cairn.node.member.MemberFile;
import dev.cairn.quorum.journal.FileTree;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/// The systemd units that `cairn up --at-boot` writes for one state directory: the node's, and a template for its tier agents.
/// They are whole files, because a clone has installed none that they could refer to.
///
/// @param name without `.service`
@SuppressWarnings("InlineFormatString") // The templates are whole files.
public record BootUnit(StateDirectory state, String name) {
    private static final Path UNITS = Path.of("/etc/systemd/system");
    private static final Path NEEDRESTART = Path.of("/etc/needrestart/conf.d");
    private static final String NAME_FILE = "unit";
    private static final int NAME_CHARS_MAX = 100;
    private static final List<String> KEPT_VARIABLES = List.of("JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS");
    /// The shell opens the log, because a security policy may keep systemd itself out of home directories.
    private static final String NODE = """
            %s
            [Unit]
            Description=Cairn node
            ConditionFileIsExecutable=%s
            # The boot does not wait for the other machines.
            DefaultDependencies=no
            Conflicts=shutdown.target
            Before=shutdown.target
            Wants=network-online.target
            After=basic.target network.target network-online.target local-fs.target remote-fs-pre.target
            After=iscsi.service iscsid.service open-iscsi.service nvmf-autoconnect.service multipathd.service
            After=blk-availability.service cryptsetup.target remote-cryptsetup.target
            After=%s
            # An address or a disk may come late.
            StartLimitIntervalSec=0

            [Service]
            Type=notify
            %s
            ExecStart=/bin/sh -c 'exec "$$0" node "$$1/node.conf" >>"$$1/node.log" 2>&1' %s %s
            ExecReload=/bin/sh -c 'exec "$$0" restart --state "$$1"' %5$s %6$s
            TimeoutStartSec=infinity
            TimeoutStopSec=240
            SuccessExitStatus=143
            Restart=on-failure
            RestartSec=5
            OOMScoreAdjust=-1000
            TasksMax=infinity

            [Install]
            WantedBy=multi-user.target
            """;
    private static final String AGENT = """
            %1$s
            [Unit]
            Description=Cairn agent of tier %%i
            PartOf=%2$s
            After=%2$s remote-fs.target

            [Service]
            %3$s
            EnvironmentFile=-/etc/cairn/%%i.tier
            ExecStart=/bin/sh -c 'exec "$$0" tier run "$$1" "$$2"' %4$s %%i %5$s
            SuccessExitStatus=143
            Restart=always
            RestartSec=10
            """;

    /// Empty also for a copy of the directory, and for one that has come from another machine.
    public static Optional<BootUnit> of(StateDirectory state) throws IOException {
        var file = state.dir().resolve(NAME_FILE);
        if (!ThisUser.isRoot() || !Systemctl.isBooted() || !Files.exists(file)) {
            return Optional.empty();
        }
        var unit = new BootUnit(state, Files.readString(file).strip());
        return unit.isWritten() ? Optional.of(unit) : Optional.empty();
    }

    /// The directory's unit, or a new one that is named after the mount point.
    public static BootUnit choose(StateDirectory state, Path dir) throws IOException {
        var words = dir.toString().replaceAll("[^A-Za-z0-9_]+", "-");
        var name = "cairn" + words.substring(0, Math.min(words.length(), NAME_CHARS_MAX));
        var unit = of(state).orElse(new BootUnit(state, name));
        for (int nr = 2; (Files.exists(unit.file()) || HostFiles.needsUnit(unit.name + ".service")) && !unit.isWritten(); nr++) {
            unit = new BootUnit(state, name + "-" + nr);
        }
        return unit;
    }

    /// Why this command cannot write units.
    public static Optional<String> obstacle() {
        if (!ThisUser.isRoot()) {
            return Optional.of("root");
        }
        if (!Systemctl.isBooted()) {
            return Optional.of("systemd, which does not run this machine");
        }
        return launcher() == null ? Optional.of("the launcher script") : Optional.empty();
    }

    private static String launcher() {
        return System.getProperty("cairn.launcher");
    }

    public String service() {
        return name + ".service";
    }

    public String agent(String tier) {
        return name + "-tier@" + tier + ".service";
    }

    private Path file() {
        return UNITS.resolve(service());
    }

    private List<String> lines() throws IOException {
        return Files.exists(file()) ? Files.readAllLines(file()) : List.of();
    }

    private String header() throws IOException {
        return "# Cairn rewrites this file, so put changes into a drop-in. State directory: " + quoted(state.dir().toRealPath());
    }

    private boolean isWritten() throws IOException {
        return lines().contains(header());
    }

    public boolean isEnabled() {
        return Files.isSymbolicLink(UNITS.resolve("multi-user.target.wants").resolve(service()));
    }

    /// Makes the units run this program with the directory's present configuration.
    public void write(Map<String, String> environment, Optional<String> heap) throws IOException {
        var config = NodeConfig.load(state.config());
        var variables = variables(environment);
        var nodeVariables = variables + heap.map(size -> "\n" + variable(StateDirectory.HEAP_VARIABLE, size)).orElse("");
        state.store(NAME_FILE, name + "\n");
        replace(file(), NODE.formatted(header(), launcher().replace("%", "%%"), mountUnits(config), nodeVariables, argument(launcher()),
                argument(state.dir())));
        for (var mount : config.mounts()) {
            replace(UNITS.resolve(agent("")), AGENT.formatted(header(), service(), variables, argument(launcher()), argument(mount.dir())));
        }
        // After an update of a library, needrestart(1) would stop the node, and so end the mount.
        Files.createDirectories(NEEDRESTART);
        replace(needrestartFile(), "# Written by Cairn.\n$nrconf{override_rc}{qr(^%s\\.service$)} = 0;\n".formatted(name));
        Systemctl.run("daemon-reload");
    }

    private Path needrestartFile() {
        return NEEDRESTART.resolve(name + ".conf");
    }

    /// For a node that has restarted. Of its environment only the JAR counts, because the rest may come from a drop-in.
    public void refresh(Map<String, String> environment, Consumer<String> warn) throws IOException {
        if (launcher() != null && lines().stream().anyMatch(line -> line.contains(argument(launcher())))) {
            write(Map.of("CAIRN_JAR", environment.getOrDefault("CAIRN_JAR", "")), state.heap(Map.of()));
        }
        protectMountPoint(true, warn);
    }

    /// The boot does not wait for the volume, so an enabled unit's mount point must refuse the jobs that come too early.
    public void protectMountPoint(boolean protect, Consumer<String> warn) {
        if (isEnabled()) {
            NodeConfig.load(state.config()).mounts().forEach(mount -> new BareMountPoint(mount.dir()).setImmutable(protect, warn));
        }
    }

    /// The lines with which a unit runs the same Java and JAR as this process.
    public static List<String> programVariables(Map<String, String> environment) {
        // Unlike CAIRN_JAVA, this lets the launcher look further when an update has removed the JDK.
        var variables = new ArrayList<>(List.of(variable("JAVA_HOME", System.getProperty("java.home"))));
        if (!environment.getOrDefault("CAIRN_JAR", "").isEmpty()) {
            variables.add(variable("CAIRN_JAR", Path.of(environment.get("CAIRN_JAR")).toAbsolutePath()));
        }
        return variables;
    }

    private String variables(Map<String, String> environment) throws IOException {
        var variables = new ArrayList<>(programVariables(environment));
        for (var kept : KEPT_VARIABLES) {
            variables.addAll(environment.containsKey(kept) ? List.of(variable(kept, environment.get(kept)))
                    : lines().stream().filter(line -> line.startsWith("Environment=\"" + kept + "=")).toList());
        }
        return String.join("\n", variables);
    }

    /// The file systems that the node's files may be on. `RequiresMountsFor=` would give up on a late one, and stop the node with a disk.
    private String mountUnits(NodeConfig config) throws IOException {
        var paths = new ArrayList<>(List.of(state.dir().toRealPath(), Path.of(launcher())));
        config.mounts().forEach(mount -> paths.add(mount.dir().getParent()));
        paths.addAll(config.volume().paths());
        var member = new MemberFile(state);
        if (member.exists()) {
            member.read().getDisksList().forEach(disk -> paths.add(member.path(disk)));
        }
        var mounted = MountTable.read();
        return paths.stream().flatMap(path -> mounted.containing(path).stream()).map(mount -> mountUnit(mount.dir())).distinct()
                .collect(Collectors.joining(" "));
    }

    /// As `systemd-escape --path --suffix=mount`.
    static String mountUnit(Path dir) {
        var unit = new StringBuilder();
        for (byte code : dir.toString().substring(1).getBytes(StandardCharsets.UTF_8)) {
            var letter = Character.toString(code & 0xff);
            unit.append(letter.matches(unit.isEmpty() ? "[\\w:]" : "[\\w:./]") ? letter.replace('/', '-') : "\\x%02x".formatted(code));
        }
        return (unit.isEmpty() ? "-" : unit) + ".mount";
    }

    private static String variable(String key, Object value) {
        return "Environment=" + quoted(key + "=" + value);
    }

    public static String argument(Object word) {
        return quoted(word).replace("$", "$$");
    }

    private static String quoted(Object word) {
        return '"' + word.toString().replace("\\", "\\\\").replace("\"", "\\\"").replace("\n", "\\n").replace("\r", "\\r")
                .replace("%", "%%") + '"';
    }

    private static void replace(Path file, String text) throws IOException {
        FileTree.replace(file, "." + file.getFileName() + ".new", text.getBytes(StandardCharsets.UTF_8));
        Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-r--r--"));
    }

    public void setEnabled(boolean enabled) throws IOException {
        Systemctl.run(enabled ? "enable" : "disable", service());
    }

    /// Whether the running node is this unit's.
    public boolean runsNode() throws IOException {
        var pid = Systemctl.run("show", "--property=MainPID", "--value", service());
        return state.running().map(node -> pid.equals(Long.toString(node.pid()))).orElse(!pid.equals("0"));
    }

    /// For a node that does not run: ends systemd's attempts to start it, and removes units that are disabled. A running node keeps
    /// even those, because they order its end at a shutdown.
    public static void settle(StateDirectory state) throws IOException {
        var unit = of(state).orElse(null);
        if (unit == null) {
            return;
        }
        Systemctl.run("stop", unit.service(), unit.agent("*"));
        if (!unit.isEnabled()) {
            Files.deleteIfExists(UNITS.resolve(unit.agent("")));
            Files.deleteIfExists(unit.needrestartFile());
            Files.delete(unit.file());
            Files.delete(state.dir().resolve(NAME_FILE));
            Systemctl.run("daemon-reload");
        }
    }
}
