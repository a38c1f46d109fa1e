package dev.cairn.node.cli.nodes;

import com.typesafe.config.ConfigFactory;
import dev.cairn.fuse.mount.MountFlag;
import dev.cairn.node.cli.Environment;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.Setting;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/// Translates the arguments of `mount` into a node's [Setting]s. The text behind `-o` has names and name=value, separated by commas.
final class MountArguments {
    /// Stands for the default state directory, which depends on the volume's fsid.
    static final Path NO_STATE = Path.of("/nonexistent");
    private static final String HOSTS_END = ":/";
    private static final String RETRY = "retry=";
    /// As long as NFS tries in the background.
    private static final Duration RETRY_WITH_NOFAIL = Duration.ofMinutes(10_000);
    private static final int HELP_COLUMN = 24;
    /// The options that say the opposite of a flag.
    private static final Map<String, MountFlag> WITHOUT_FLAG = Map.of("suid", MountFlag.NOSUID, "dev", MountFlag.NODEV, "exec", MountFlag.NOEXEC,
            "symfollow", MountFlag.NOSYMFOLLOW, "atime", MountFlag.NOATIME, "relatime", MountFlag.NOATIME, "diratime", MountFlag.NODIRATIME,
            "async", MountFlag.SYNC, "rebind", MountFlag.NOREBIND, "nogateway", MountFlag.GATEWAY);
    /// What mount(8) and fstab say to themselves and pass on; and what changes nothing here: times are never only in memory
    /// for longer than what they belong to (lazytime), the kernel's cache answers most reads and tells nobody (strictatime), nobody
    /// is told a version (iversion), and locks are advisory, as in every Linux since 5.15 (mand).
    private static final Pattern FOR_MOUNT = Pattern.compile("defaults|_netdev|nofail|auto|noauto|((no)?(users?|owner|group)|u?helper|comment)(=.*)?|[xX]-.*"
            + "|retry=.*|silent|loud|norelatime|(no)?strictatime|(no)?lazytime|(no)?iversion|(no)?mand");

    /// A line of fstab that was written for scoutfs still mounts.
    private static final Pattern OF_SCOUTFS = Pattern.compile("(quorum_heartbeat_timeout_ms|orphan_scan_delay_ms|tcp_keepalive_timeout_ms"
            + "|log_merge_wait_timeout_ms|lock_idle_count|ino_alloc_per_lock)=.*");

    private final Environment environment;
    private final Set<String> given = new HashSet<>();
    private final Set<String> givenWhole = new HashSet<>();
    private final Map<String, Object> values = new HashMap<>();

    private MountArguments(List<String> texts, Environment environment) {
        this.environment = environment;
        options(texts).filter(option -> !option.isBlank() && !FOR_MOUNT.matcher(option).matches() && !OF_SCOUTFS.matcher(option).matches())
                .forEach(this::add);
    }

    private static Stream<String> options(List<String> texts) {
        return texts.stream().flatMap(text -> Stream.of(text.split(",")));
    }

    /// Throws IllegalArgumentException that names the option and what is wrong with it.
    ///
    /// @param source the data device, or HOST[,HOST…]:/ for devices of other nodes
    static NodeConfig parse(String source, List<String> texts, Path dir, Environment environment) {
        options(texts).filter(OF_SCOUTFS.asMatchPredicate())
                .forEach(option -> environment.err().println("cairn mount: option " + option + " is ignored: it tunes scoutfs"));
        var arguments = new MountArguments(texts, environment);
        arguments.addSource(source);
        var values = arguments.values;
        values.put(Setting.DIR.key, dir.toString());
        values.put(Setting.STOP_WHEN_UNMOUNTED.key, true);
        values.putIfAbsent(Setting.STATE.key, NO_STATE.toString());
        return arguments.toConfig(Set.of());
    }

    /// For how long a client waits for its cluster before it starts its node. Nothing waits for a mount unit with `nofail`, but
    /// somebody does wait for `mount -a`.
    ///
    /// @param cgroups the text of /proc/self/cgroup
    static Duration retry(List<String> texts, String cgroups) {
        boolean isMountUnit = cgroups.lines().anyMatch(line -> line.endsWith(".mount"));
        var minutes = options(texts).filter(option -> option.startsWith(RETRY)).map(option -> option.substring(RETRY.length())).reduce((_, last) -> last);
        if (minutes.isEmpty()) return isMountUnit && options(texts).anyMatch("nofail"::equals) ? RETRY_WITH_NOFAIL : Duration.ZERO;
        if (!minutes.get().matches("[0-9]{1,7}")) throw new IllegalArgumentException("option retry is '" + minutes.get() + "': want a number of minutes");
        return Duration.ofMinutes(Long.parseLong(minutes.get()));
    }

    /// For `up`, whose state directory knows the devices and the slot. What the options do not name stays as it is.
    ///
    /// @param config has a mount
    static NodeConfig amend(NodeConfig config, List<String> texts, Environment environment) {
        var arguments = new MountArguments(texts, environment);
        for (var setting : List.of(Setting.META, Setting.SECRET, Setting.SLOT, Setting.STATE, Setting.RESCUE))
            if (arguments.values.containsKey(setting.key))
                throw new IllegalArgumentException("option " + names(setting).getFirst() + " is only for the command mount");
        var last = config.mounts().getFirst();
        var mount = options(texts).anyMatch("defaults"::equals) ? new NodeConfig.Mount(last.dir(), false, NodeConfig.ROOT) : last;
        config.withMounts(List.of(mount)).values().forEach(arguments.values::putIfAbsent);
        return arguments.toConfig(mount.flags());
    }

    private NodeConfig toConfig(Set<MountFlag> earlier) {
        var kept = earlier.stream().map(MountFlag::text).filter(flag -> given.stream().noneMatch(name -> undoes(name, flag)));
        values.put(Setting.FLAGS.key, Stream.concat(kept, given.stream().filter(name -> MountFlag.of(name).isPresent())).toList());
        return NodeConfig.of(ConfigFactory.parseMap(values), setting -> "option " + String.join(", ", names(setting)));
    }

    private static List<String> names(Setting setting) {
        return setting.options.isEmpty() ? List.of() : List.of(setting.options.split("=")[0].split(", "));
    }

    private void addSource(String source) {
        boolean served = source.endsWith(HOSTS_END);
        var needed = served ? Setting.SECRET : Setting.META;
        if (values.containsKey((served ? Setting.META : Setting.SECRET).key))
            throw new IllegalArgumentException(served ? "option metadev_path is for devices of this machine, not for " + source
                    : "option secret is for devices of other machines, HOST:/, not for " + source);
        if (served && values.containsKey(Setting.RESCUE.key)) throw new IllegalArgumentException("option rescue is for devices of this machine, not for " + source);
        if (!values.containsKey(needed.key)) throw new IllegalArgumentException("option " + needed.options + " is missing: " + needed.help.split(";")[0]);
        if (served) values.put(Setting.HOSTS.key, List.of(source.substring(0, source.length() - HOSTS_END.length()).split(",", -1)));
        else values.put(Setting.DATA.key, environment.absolute(environment.parsePath(source)).toString());
    }

    private void add(String option) {
        // mount(8) takes a repeated option too. Two different values still contradict each other.
        if (!givenWhole.add(option)) return;
        var parts = option.split("=", 2);
        var name = parts[0];
        if (knownNames().noneMatch(name::equals))
            throw new IllegalArgumentException("unknown option '" + name + "' (known: " + String.join(", ", knownNames().sorted().toList()) + ")");
        var setting = Stream.of(Setting.values()).filter(one -> names(one).contains(name)).findFirst().orElse(Setting.FLAGS);
        boolean withValue = setting.options.contains("=");
        if (withValue && (parts.length == 1 || parts[1].isEmpty())) throw new IllegalArgumentException("option " + name + " wants a value: " + setting.options);
        if (!withValue && parts.length == 2) throw new IllegalArgumentException("option " + name + " takes no value");
        for (var earlier : given)
            if (earlier.equals(name)) throw new IllegalArgumentException("option " + name + " is given twice");
            else if (names(setting).contains(earlier) || undoes(name, earlier) || undoes(earlier, name))
                throw new IllegalArgumentException("options " + earlier + " and " + name + " contradict each other");
        given.add(name);
        if (withValue) set(setting, parts[1]);
        else if (setting != Setting.FLAGS) values.put(setting.key, name.equals(names(setting).getFirst()));
    }

    private static Stream<String> knownNames() {
        return Stream.of(Stream.of(Setting.values()).flatMap(setting -> names(setting).stream()), Stream.of(MountFlag.values()).map(MountFlag::text),
                WITHOUT_FLAG.keySet().stream()).flatMap(names -> names);
    }

    private static boolean undoes(String name, String flag) {
        return WITHOUT_FLAG.containsKey(name) && WITHOUT_FLAG.get(name).text().equals(flag);
    }

    /// Most values read the same as in the configuration file.
    private void set(Setting setting, String text) {
        switch (setting) {
            case META, SECRET, STATE -> values.put(setting.key, environment.absolute(environment.parsePath(text)).toString());
            case SLOT -> values.put(setting.key, text.equals("-1") ? null : text);
            case HTTP_PORT -> {
                int colon = text.lastIndexOf(':');
                if (colon >= 0) values.put(Setting.HTTP_ADDRESS.key, text.substring(0, colon));
                values.put(setting.key, text.substring(colon + 1));
            }
            case PREALLOC_CONTIG_ONLY -> {
                if (!text.matches("[01]")) throw new IllegalArgumentException("option data_prealloc_contig_only is '" + text + "': want 0 or 1");
                values.put(setting.key, text.equals("1"));
            }
            default -> values.put(setting.key, text);
        }
    }

    /// Two columns, 80 wide: picocli breaks longer lines without regard to the second column.
    static String help() {
        var text = new StringBuilder();
        for (var setting : Setting.values())
            if (!setting.options.isEmpty()) text.append(row(setting.options, setting.help));
        return text + row("norecall", "reading offline contents fails with ENODATA instead of recalling them; 'cairn stage' still recalls")
                + row("gateway, nogateway", "for SMB, NFS and S3 servers: what they acknowledge survives a crash; includes dos_offline")
                + row("retry=MINUTES", "with HOST:/, wait so much longer than a minute for the cluster; default: 0, or 10000 when systemd mounts with nofail")
                + row("dos_offline", "Samba shows offline files with the offline attribute")
                + row("norebind, rebind", "whether bind mounts, as in containers, stay dead when the node is back; default: rebind")
                + row("dirsync, sync", "changes of names and xattrs, or all changes, are durable before the call returns")
                + row("nosuid, nodev, noexec, nosymfollow, noatime, nodiratime", "as in mount(8); its other options are accepted and change nothing");
    }

    private static String row(String options, String help) {
        var lines = help.replaceAll("(.{1,55})( |$)", "$1\n").indent(HELP_COLUMN);
        var head = "  " + options;
        return head.length() < HELP_COLUMN ? head + lines.substring(head.length()) : head + "\n" + lines;
    }
}
