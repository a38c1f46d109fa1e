package dev.cairn.node.config;

import dev.cairn.fuse.mount.MountFlag;
import dev.cairn.node.config.NodeConfig.Mount;
import dev.cairn.text.Bytes;
import java.util.Locale;
import java.util.function.Function;

/// Every setting of a node: its key in the configuration file, its value in a [NodeConfig], and its option of `cairn mount -o`.
///
/// The checks for unknown keys and options, the writer of `node.conf` and the help of `cairn mount` all come from this table.
/// [NodeConfig#of] reads the values.
@SuppressWarnings("ImmutableEnumChecker")    // the functions have no state
public enum Setting {
    META("volume.meta",
            "metadev_path=META", "the metadata device; required with DATA"),
    DATA("volume.data", "", ""),
    RESCUE("volume.rescue",
            "rescue", "mount what is left of a damaged volume read-only, and write nothing to its devices or its journal"),
    JOURNALS("volume.journals", "", ""),
    OWNED("volume.owned", "", ""),
    HOSTS("volume.hosts", "", ""),
    SECRET("volume.secret",
            "secret=FILE", "a file with the volume's secret or a client key; required with HOST:/"),
    SLOT("slot", c -> c.slot().isPresent() ? c.slot().getAsInt() : null,
            "quorum_slot_nr=NR", "the quorum slot that this machine takes; default: none"),
    STATE("state", NodeConfig::state,
            "state=STATE", "where the node keeps its journal and log; default: a directory named by fsid and slot, in /var/lib/cairn "
            + "for root and in ~/.local/share/cairn for other users"),
    HTTP_ADDRESS("http.address", c -> c.http().address()),
    HTTP_PORT("http.port", c -> c.http().port(),
            "http=[ADDR:]PORT", "where metrics and health are served; default: 127.0.0.1 and any free port"),
    FENCE("fence", c -> c.fence().orElse(null),
            "fence=COMMAND", "cuts a silent node off from shared devices; it gets the node's id, its host and the mount's rid. "
            + "With --join alone it lets this machine write again"),
    NOTIFY("notify", c -> c.notifyTarget().map(NotifyTarget::text).orElse(null),
            "notify=TARGET", "a mail address, or the absolute path of a program, that is told when a problem begins or ends; default: off"),
    CACHE("cache.items", c -> c.cacheBytes() > 0 ? Bytes.exact(c.cacheBytes()) : null,
            "cache=SIZE", "heap for cached metadata; default: a quarter of it"),
    LOG("log.level", c -> c.logLevel().name().toLowerCase(Locale.ROOT),
            "log=LEVEL", "error, warn, info, debug or trace; default: info"),
    STOP_WHEN_UNMOUNTED("stop-when-unmounted", NodeConfig::stopWhenUnmounted),

    DIR("mounts.dir", mount(Mount::dir)),
    READ_ONLY("mounts.read-only", mount(Mount::readOnly),
            "ro, rw", "read-only or writable; default: rw"),
    ALLOW_OTHER("mounts.allow-other", mount(Mount::allowOther),
            "allow_other, noallow_other", "whether other users may use the mount; default for root: allow_other"),
    ACL("mounts.acl", mount(Mount::acl),
            "acl, noacl", "whether POSIX ACLs apply and can be set; default: acl"),
    TRANSPORT("mounts.transport", mount(m -> m.transport().label()),
            "transport=KIND", "auto, dev-fuse or io-uring: how requests travel between the kernel and the node; default: auto"),
    CPU_LATENCY("mounts.cpu-latency", mount(m -> m.cpuLatency().label()),
            "cpu_latency=HOW", "auto, off or microseconds (20us): how fast idle CPUs must wake while the mount is busy; "
            + "default: auto, see docs/operations/tuning.md"),
    PREALLOC_BLOCKS("mounts.data-prealloc-blocks", mount(m -> m.preallocation().blocks()),
            "data_prealloc_blocks=N", "reserve up to N blocks of 4 KiB behind a growing file; default: 2048"),
    PREALLOC_CONTIG_ONLY("mounts.data-prealloc-contig-only", mount(m -> m.preallocation().contigOnly()),
            "data_prealloc_contig_only=0|1", "reserve only for files that are written sequentially; default: 1"),
    LOCAL_LOCKS("mounts.local-locks", mount(Mount::localLocks),
            "local_locks", "fcntl and flock locks apply to this machine only, which makes closing a file faster"),
    PARALLEL_DIRECT_WRITES("mounts.parallel-direct-writes", mount(Mount::parallelDirectWrites),
            "parallel_direct_writes", "threads may write one file with O_DIRECT at the same time, as libaio and io_uring always may"),
    FLAGS("mounts.flags", mount(m -> m.flags().stream().map(MountFlag::text).sorted().toList()));

    /// The file has a list of mounts with at most one element. Keys with this prefix belong into that element.
    static final String MOUNTS = "mounts";

    public final String key;
    /// `name=VALUE`; or the name that switches it on, and perhaps the one that switches it off. Empty when it has no option.
    public final String options;
    public final String help;
    /// Null when the setting is left out.
    final Function<NodeConfig, Object> value;

    /// A setting of the volume.
    Setting(String key, String options, String help) {
        this.key = key;
        this.value = config -> config.volume().settings().get(this);
        this.options = options;
        this.help = help;
    }

    Setting(String key, Function<NodeConfig, Object> value) {
        this(key, value, "", "");
    }

    Setting(String key, Function<NodeConfig, Object> value, String options, String help) {
        this.key = key;
        this.value = value;
        this.options = options;
        this.help = help;
    }

    private static Function<NodeConfig, Object> mount(Function<Mount, Object> value) {
        return config -> config.mounts().isEmpty() ? null : value.apply(config.mounts().getFirst());
    }
}
