package dev.cairn.node.config;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigException;
import com.typesafe.config.ConfigRenderOptions;
import com.typesafe.config.ConfigValueFactory;
import dev.cairn.block.HostPort;
import dev.cairn.block.QuorumSlot;
import dev.cairn.filesystem.data.Preallocation;
import dev.cairn.fuse.mount.MountFlag;
import dev.cairn.fuse.transport.CpuLatency;
import dev.cairn.fuse.transport.Transport;
import dev.cairn.text.Bytes;
import dev.cairn.text.ConfigText;
import dev.cairn.text.Reason;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// What one node is to do; [Setting] lists the keys and docs/reference/configuration.md describes them. The constructors check every value.
///
/// @param state             a directory of this node alone: journal, log, what other processes need to find it
/// @param slot              the quorum slot that this node takes, as numbered by mkfs; empty: none
/// @param stopWhenUnmounted end when the last mount has been unmounted, as `cairn mount` wants it
/// @param cacheBytes        of the item cache of each mount; 0: a quarter of the heap
/// @param fence             see [dev.cairn.quorum.access.NodeFencing]
public record NodeConfig(Path state, OptionalInt slot, Volume volume, List<Mount> mounts, Http http,
                         boolean stopWhenUnmounted, long cacheBytes, LogLevel logLevel, Optional<String> fence,
                         Optional<NotifyTarget> notifyTarget) {
    public static final int SLOT_MAX = 14;
    /// Root's mounts are for everybody; others may only do that where /etc/fuse.conf allows it, so they have to ask for it.
    public static final boolean ROOT = ThisUser.isRoot();

    /// Where a node has the volume's blocks from.
    public sealed interface Volume {
        /// What the kernel's table names as the device.
        String source();

        /// Its part of the configuration file.
        Map<Setting, Object> settings();

        /// The devices that the configuration itself names.
        default List<Path> paths() {
            return List.of();
        }

        /// The same after the state directory has moved.
        default Volume moved(UnaryOperator<Path> move) {
            return this;
        }

        /// The devices with the labels that all nodes read.
        ///
        /// @throws IOException saying what to do instead, if this machine has no such devices
        default Devices pair() throws IOException {
            throw new IOException("the devices are at " + source() + ": run the command there");
        }
    }

    /// The two devices of the volume on this machine.
    public record Devices(Path meta, Path data) implements Volume {
        public Devices {
            absolute(meta, "volume.meta");
            absolute(data, "volume.data");
            if (meta.equals(data)) throw new Invalid("volume.meta and volume.data are both " + meta + ": they have to be two devices");
        }

        @Override
        public String source() {
            return data.toString();
        }

        @Override
        public Map<Setting, Object> settings() {
            return Map.of(Setting.META, meta, Setting.DATA, data);
        }

        @Override
        public List<Path> paths() {
            return List.of(meta, data);
        }

        @Override
        public Volume moved(UnaryOperator<Path> move) {
            return new Devices(move.apply(meta), move.apply(data));
        }

        @Override
        public Devices pair() {
            return this;
        }
    }

    /// The disks of a machine of a cluster. The node keeps their list, and its slot, in its state directory.
    public record Owned() implements Volume {
        @Override
        public String source() {
            return "cluster";
        }

        @Override
        public Map<Setting, Object> settings() {
            return Map.of(Setting.OWNED, true);
        }

        @Override
        public Devices pair() throws IOException {
            throw new IOException("each machine of this volume has a label of its own, so this needs running nodes: start them with "
                    + "'cairn up --state STATE DIR', where --move gives the slots other addresses, and name the mount");
        }
    }

    /// Devices of this machine that the node only reads, for a rescue mount.
    ///
    /// @param journals directories that may hold a slot's journal; they are only read as well
    public record Rescue(Volume devices, List<Path> journals) implements Volume {
        public Rescue {
            journals = List.copyOf(journals);
        }

        @Override
        public String source() {
            return devices.source();
        }

        @Override
        public Map<Setting, Object> settings() {
            var all = new HashMap<>(devices.settings());
            all.putAll(Map.of(Setting.RESCUE, true, Setting.JOURNALS, journals.stream().map(Path::toString).toList()));
            return all;
        }
    }

    /// The nodes that serve their devices: those of the volume's quorum slots.
    ///
    /// @param hosts  HOST or HOST:PORT, with the port that mkfs was given for the slot
    /// @param secret a file with what `cairn secret` has printed
    public record Served(List<String> hosts, Path secret) implements Volume {
        public Served {
            hosts = List.copyOf(hosts);
            if (!ClientKey.masked(secret.toString()).equals(secret.toString()) && !Files.exists(secret))
                throw new Invalid("secret must name a file, and not the key itself: put the key into a file that only its owner can read");
            absolute(secret, "volume.secret");
            if (hosts.isEmpty()) throw new Invalid("volume.hosts is empty: want HOST or HOST:PORT of the volume's quorum slots");
            hosts.forEach(Served::linkOf);
        }

        /// Where they let other nodes in.
        public List<InetSocketAddress> links() {
            return hosts.stream().map(Served::linkOf).toList();
        }

        private static InetSocketAddress linkOf(String text) {
            try {
                var typed = HostPort.parse(text);
                return InetSocketAddress.createUnresolved(typed.host(), QuorumSlot.linkPort(typed.port()));
            } catch (IllegalArgumentException e) {
                throw new Invalid("volume.hosts: " + e.getMessage());
            }
        }

        @Override
        public String source() {
            return String.join(",", hosts) + ":/";
        }

        @Override
        public Map<Setting, Object> settings() {
            return Map.of(Setting.HOSTS, hosts, Setting.SECRET, secret);
        }

        @Override
        public Volume moved(UnaryOperator<Path> move) {
            return new Served(hosts, move.apply(secret));
        }
    }

    /// @param readOnly   the kernel refuses all changes
    /// @param allowOther users other than the node's own may use the mount; what they may do is up to modes and ACLs
    /// @param acl        POSIX ACLs count and can be set; otherwise modes alone
    /// @param parallelDirectWrites threads may write one file directly at the same time
    /// @param localLocks fcntl(2) and flock(2) hold on this machine only, and closing a file does not wait for the node
    /// @param transport  how requests travel between kernel and node
    /// @param cpuLatency how soon idle CPUs are to wake while requests come in a stream
    /// @param preallocation room on the data device for files that grow
    /// @param flags      what mount(8) calls file system independent options
    public record Mount(Path dir, boolean readOnly, boolean allowOther, boolean acl, boolean parallelDirectWrites, boolean localLocks, Transport transport,
                        CpuLatency cpuLatency, Preallocation preallocation, Set<MountFlag> flags) {
        public Mount {
            absolute(dir, "mounts.dir");
            flags = Set.copyOf(flags);
            // The requests in a ring fail with the node, before the gateways can be killed.
            if (flags.contains(MountFlag.GATEWAY) && transport == Transport.IO_URING)
                throw new IllegalArgumentException("option gateway does not work with transport io-uring; take transport dev-fuse");
        }

        public Mount(Path dir, boolean readOnly, boolean allowOther) {
            this(dir, readOnly, allowOther, true, false, false, Transport.DEFAULT, CpuLatency.AUTO, Preallocation.DEFAULT, Set.of());
        }

        /// Another mount with the same options.
        private Mount at(Path other) {
            return new Mount(other, readOnly, allowOther, acl, parallelDirectWrites, localLocks, transport, cpuLatency, preallocation, flags);
        }

        /// Nothing can be written, and no agent can stage offline contents.
        Mount forRescue() {
            var more = Stream.concat(flags.stream(), Stream.of(MountFlag.NORECALL)).collect(Collectors.toSet());
            return new Mount(dir, true, allowOther, acl, parallelDirectWrites, localLocks, transport, cpuLatency, preallocation, more);
        }
    }

    /// @param port 0: any free one; chosen once and remembered in the state directory
    public record Http(String address, int port) {
        /// Loopback unless told otherwise: metrics name files' owners to nobody else.
        public static final Http DEFAULT = new Http("127.0.0.1", 0);

        public Http {
            if (address.isBlank()) throw new Invalid("http.address is empty: want an address such as 127.0.0.1");
            if (port < 0 || port > 65535) throw new Invalid("http.port is " + port + ": want 0 to 65535");
        }
    }

    public enum LogLevel { ERROR, WARN, INFO, DEBUG, TRACE }

    /// The message names the file, the setting, what was found and what is wanted.
    public static final class Invalid extends IllegalArgumentException {
        private static final long serialVersionUID = 1;

        public Invalid(String message) {
            super(message);
        }

        public Invalid(String message, Throwable cause) {
            super(message, cause);
        }
    }

    public NodeConfig {
        absolute(state, "state");
        mounts = List.copyOf(mounts);
        if (slot.isPresent() && (slot.getAsInt() < 0 || slot.getAsInt() > SLOT_MAX))
            throw new Invalid("slot is " + slot.getAsInt() + ": want 0 to " + SLOT_MAX);
        if (slot.isPresent() && volume instanceof Served) throw new Invalid("slot is " + slot.getAsInt() + ": a node with a quorum slot needs the volume's devices");
        if (cacheBytes < 0) throw new Invalid("cache.items is negative");
    }

    /// A node with a quorum slot on its own devices, and defaults for the rest.
    public NodeConfig(Path state, int slot, Devices devices, List<Mount> mounts, LogLevel logLevel) {
        this(state, OptionalInt.of(slot), devices, mounts, Http.DEFAULT, false, 0, logLevel, Optional.empty(), Optional.empty());
    }

    /// The configured mount at another directory; a default one when there is none.
    public Mount mountAt(Path dir) {
        var mount = mounts.isEmpty() ? new Mount(dir, false, ROOT) : mounts.getFirst().at(dir);
        return volume instanceof Rescue ? mount.forRescue() : mount;
    }

    /// A node with a state directory of its own that makes a rescue mount, with this one's options.
    public NodeConfig rescuing(Rescue rescue, Path ownState, Path dir) {
        return new NodeConfig(ownState, OptionalInt.empty(), rescue, List.of(mountAt(dir).forRescue()), Http.DEFAULT, true, cacheBytes, logLevel,
                Optional.empty(), Optional.empty());
    }

    public NodeConfig withState(Path other) {
        return new NodeConfig(other, slot, volume, mounts, http, stopWhenUnmounted, cacheBytes, logLevel, fence, notifyTarget);
    }

    public NodeConfig withMounts(List<Mount> others) {
        return new NodeConfig(state, slot, volume, others, http, stopWhenUnmounted, cacheBytes, logLevel, fence, notifyTarget);
    }

    /// The same node as a machine of a cluster. Others need its disks, so it outlives its mount.
    public NodeConfig asMember() {
        return new NodeConfig(state, OptionalInt.empty(), new Owned(), mounts, http, false, cacheBytes, logLevel, Optional.empty(), notifyTarget);
    }

    public NodeConfig withVolume(Volume other) {
        return new NodeConfig(state, slot, other, mounts, http, stopWhenUnmounted, cacheBytes, logLevel, fence, notifyTarget);
    }

    public NodeConfig withSlot(OptionalInt other) {
        return new NodeConfig(state, other, volume, mounts, http, stopWhenUnmounted, cacheBytes, logLevel, fence, notifyTarget);
    }

    public NodeConfig withHttp(Http other) {
        return new NodeConfig(state, slot, volume, mounts, other, stopWhenUnmounted, cacheBytes, logLevel, fence, notifyTarget);
    }

    private NodeConfig movedTo(Path dir) {
        return withState(dir).withVolume(volume.moved(path -> path.startsWith(state) ? dir.resolve(state.relativize(path)) : path));
    }

    // ---- reading

    /// The `node.conf` of a state directory means the directory that it is in, also after a move or a copy.
    public static NodeConfig load(Path file) {
        var config = asWritten(file);
        var here = new StateDirectory(file.toAbsolutePath().getParent());
        boolean isState = Stream.of("node_id", "node.lock", "up.lock").anyMatch(name -> Files.exists(here.dir().resolve(name)));
        if (!isState || !here.config().equals(file.toAbsolutePath())) return config;
        try {
            return Files.exists(config.state) && Files.isSameFile(config.state, here.dir()) ? config : config.movedTo(here.dir());
        } catch (IOException e) {
            throw new Invalid(file + ": " + Reason.of(e), e);
        }
    }

    public static NodeConfig asWritten(Path file) {
        if (!Files.isRegularFile(file)) throw new Invalid(file + ": no such configuration file");
        if (!Files.isReadable(file)) throw new Invalid(file + ": not readable");
        try {
            return from(ConfigText.load(file).resolve());
        } catch (IOException e) {
            throw new Invalid(file + ": " + Reason.of(e));
        } catch (ConfigException e) {
            throw new Invalid(file + ": " + oneLine(e.getMessage()));
        } catch (Invalid e) {
            throw new Invalid(file + ": " + e.getMessage());
        }
    }

    static NodeConfig from(Config file) {
        only(file, "", List.of("cairn"));
        if (!file.hasPath("cairn")) throw new Invalid("there is no section cairn { … }");
        var cairn = file.getConfig("cairn");
        var mounts = cairn.hasPath(Setting.MOUNTS) ? cairn.getConfigList(Setting.MOUNTS) : List.<Config>of();
        // The kernel caches for as long as locks allow, and one mount for each node is what that has been built for.
        if (mounts.size() > 1) throw new Invalid("mounts names " + mounts.size() + " directories: a node serves one mount");
        var values = mounts.isEmpty() ? cairn.withoutPath(Setting.MOUNTS) : cairn.withValue(Setting.MOUNTS, mounts.getFirst().root());
        only(values, "cairn.", Stream.of(Setting.values()).map(setting -> setting.key).toList());
        return of(values, setting -> "cairn." + setting.key);
    }

    /// Refuses everything in `section` but the paths that are `known`.
    private static void only(Config section, String prefix, List<String> known) {
        var names = known.stream().map(path -> path.split("\\.")[0]).distinct().sorted().toList();
        for (var name : section.root().keySet()) {
            if (!names.contains(name)) throw new Invalid("unknown setting " + prefix + name + " (known here: " + String.join(", ", names) + ")");
            var below = known.stream().filter(path -> path.startsWith(name + ".")).map(path -> path.substring(name.length() + 1)).toList();
            if (!below.isEmpty() && section.hasPath(name)) only(section.getConfig(name), prefix + name + ".", below);
        }
    }

    /// @param values by [Setting#key]
    /// @param names  what errors call a setting
    public static NodeConfig of(Config values, Function<Setting, String> names) {
        var given = new Given(values, names);
        return new NodeConfig(
                given.path(Setting.STATE),
                given.read(Setting.SLOT, NodeConfig::number).map(OptionalInt::of).orElse(OptionalInt.empty()),
                values.hasPath(Setting.HOSTS.key) ? new Served(values.getStringList(Setting.HOSTS.key), given.path(Setting.SECRET))
                        : devices(given),
                values.hasPath(Setting.MOUNTS) ? List.of(mount(given)) : List.of(),
                new Http(given.read(Setting.HTTP_ADDRESS, text -> text).orElse(Http.DEFAULT.address),
                        given.read(Setting.HTTP_PORT, NodeConfig::number).orElse(Http.DEFAULT.port)),
                given.flag(Setting.STOP_WHEN_UNMOUNTED, false),
                given.read(Setting.CACHE, Bytes::parseLiterally).orElse(0L),
                given.read(Setting.LOG, NodeConfig::level).orElse(LogLevel.INFO),
                given.read(Setting.FENCE, text -> text),
                given.read(Setting.NOTIFY, NotifyTarget::parse).flatMap(target -> target));
    }

    /// The word of a switch is no command. The shell would run `true`, and a machine that still writes would count as fenced.
    public Optional<String> fenceCommand() {
        return fence.filter(text -> !text.isBlank() && SwitchWord.of(text) == SwitchWord.OTHER);
    }

    private static Volume devices(Given given) {
        Volume devices = given.flag(Setting.OWNED, false) ? new Owned() : new Devices(given.path(Setting.META), given.path(Setting.DATA));
        var journals = given.values.hasPath(Setting.JOURNALS.key) ? given.values.getStringList(Setting.JOURNALS.key) : List.<String>of();
        return given.flag(Setting.RESCUE, false) ? new Rescue(devices, journals.stream().map(Path::of).toList()) : devices;
    }

    private static Mount mount(Given given) {
        var usual = new Mount(given.path(Setting.DIR), false, ROOT);
        boolean contigOnly = given.flag(Setting.PREALLOC_CONTIG_ONLY, usual.preallocation.contigOnly());
        var flags = given.values.hasPath(Setting.FLAGS.key) ? given.values.getStringList(Setting.FLAGS.key) : List.<String>of();
        return new Mount(usual.dir,
                given.flag(Setting.READ_ONLY, usual.readOnly),
                given.flag(Setting.ALLOW_OTHER, usual.allowOther),
                given.flag(Setting.ACL, usual.acl),
                given.flag(Setting.PARALLEL_DIRECT_WRITES, usual.parallelDirectWrites),
                given.flag(Setting.LOCAL_LOCKS, usual.localLocks),
                given.read(Setting.TRANSPORT, Transport::of).orElse(usual.transport),
                given.read(Setting.CPU_LATENCY, CpuLatency::of).orElse(usual.cpuLatency),
                given.read(Setting.PREALLOC_BLOCKS, text -> new Preallocation(number(text), contigOnly))
                        .orElse(new Preallocation(usual.preallocation.blocks(), contigOnly)),
                flags.stream().map(NodeConfig::mountFlag).collect(Collectors.toSet()));
    }

    private record Given(Config values, Function<Setting, String> names) {
        <T> Optional<T> read(Setting setting, Function<String, T> parser) {
            try {
                return values.hasPath(setting.key) ? Optional.of(parser.apply(values.getString(setting.key))) : Optional.empty();
            } catch (IllegalArgumentException e) {
                throw new Invalid(names.apply(setting) + ": " + e.getMessage(), e);
            }
        }

        Path path(Setting setting) {
            return read(setting, Path::of).orElseThrow(() -> new Invalid(names.apply(setting) + " is missing"));
        }

        boolean flag(Setting setting, boolean otherwise) {
            return values.hasPath(setting.key) ? values.getBoolean(setting.key) : otherwise;
        }
    }

    private static int number(String text) {
        try {
            return Integer.parseInt(text);
        } catch (NumberFormatException e) {
            throw new Invalid("'" + text + "' is not a whole number, or is too large", e);
        }
    }

    private static MountFlag mountFlag(String text) {
        return MountFlag.of(text).orElseThrow(() -> new Invalid("cairn.mounts.flags has '" + text + "': want any of "
                + Stream.of(MountFlag.values()).map(MountFlag::text).collect(Collectors.joining(", "))));
    }

    private static LogLevel level(String text) {
        for (var level : LogLevel.values())
            if (level.name().equalsIgnoreCase(text)) return level;
        throw new Invalid("'" + text + "' is not a level: want error, warn, info, debug or trace");
    }

    private static void absolute(Path path, String name) {
        if (!path.isAbsolute()) throw new Invalid(name + " is '" + path + "': want an absolute path");
    }

    private static String oneLine(String message) {
        return message.replace('\n', ' ').strip();
    }

    // ---- writing

    /// By [Setting#key], as [#of] reads them.
    public Map<String, Object> values() {
        var values = new LinkedHashMap<String, Object>();
        for (var setting : Setting.values()) {
            var value = setting.value.apply(this);
            if (value != null) values.put(setting.key, value instanceof Path ? value.toString() : value);
        }
        return values;
    }

    /// The text of a configuration file that reads back as this.
    public String toHocon() {
        var node = new StringBuilder();
        var mount = new StringBuilder();
        values().forEach((key, value) -> {
            var text = ConfigValueFactory.fromAnyRef(value).render(ConfigRenderOptions.concise());
            if (key.startsWith(Setting.MOUNTS)) mount.append("    " + key.substring(Setting.MOUNTS.length() + 1) + " = " + text + "\n");
            else node.append("  " + key + " = " + text + "\n");
        });
        return "cairn {\n" + node + (mounts.isEmpty() ? "" : "  mounts = [{\n" + mount + "  }]\n") + "}\n";
    }
}
