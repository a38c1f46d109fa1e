package dev.cairn.node.cli.nodes;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.filesystem.data.Preallocation;
import dev.cairn.fuse.mount.MountFlag;
import dev.cairn.fuse.transport.CpuLatency;
import dev.cairn.fuse.transport.Transport;
import dev.cairn.node.cli.Environment;
import dev.cairn.node.config.NodeConfig;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class MountArgumentsTest {
    private static NodeConfig parse(String... texts) {
        return parseOf("data", texts);
    }

    private static NodeConfig parseOf(String source, String... texts) {
        return MountArguments.parse(source, List.of(texts), Path.of("/dir"), new Environment(System.out, System.err, Map.of(), Path.of("/cwd"), (_, _) -> null));
    }

    @Test
    void every_option_has_its_meaning() {
        var options = parse("metadev_path=m,quorum_slot_nr=3", "state=/s,http=0.0.0.0:9100,cache=300M,log=debug,ro,noallow_other,noacl,transport=io-uring,cpu_latency=20us");
        assertThat(options.volume()).isEqualTo(new NodeConfig.Devices(Path.of("/cwd/m"), Path.of("/cwd/data")));
        assertThat(options.slot()).hasValue(3);
        assertThat(options.state()).isEqualTo(Path.of("/s"));
        assertThat(options.http()).isEqualTo(new NodeConfig.Http("0.0.0.0", 9100));
        assertThat(options.cacheBytes()).isEqualTo(300L << 20);
        assertThat(options.logLevel()).isEqualTo(NodeConfig.LogLevel.DEBUG);
        assertThat(options.mounts().getFirst().readOnly()).isTrue();
        assertThat(options.mounts().getFirst().allowOther()).isFalse();
        assertThat(options.mounts().getFirst().acl()).isFalse();
        assertThat(options.mounts().getFirst().transport()).isEqualTo(Transport.IO_URING);
        assertThat(options.mounts().getFirst().cpuLatency()).isEqualTo(CpuLatency.of("20us"));
    }

    @Test
    void a_repeated_option_counts_once() {
        assertThat(parse("metadev_path=/m,nosuid,gateway,cache=1G,nosuid", "gateway,cache=1G"))
                .isEqualTo(parse("metadev_path=/m,nosuid,gateway,cache=1G"));
    }

    @Test
    void options_for_speed_have_their_meaning() {
        var mount = parse("metadev_path=/m,local_locks,parallel_direct_writes,data_prealloc_blocks=7,data_prealloc_contig_only=0").mounts().getFirst();
        assertThat(mount.localLocks()).isTrue();
        assertThat(mount.parallelDirectWrites()).isTrue();
        assertThat(mount.preallocation()).isEqualTo(new Preallocation(7, false));
    }

    @Test
    void the_help_names_every_flag() {
        for (var flag : MountFlag.values()) assertThat(MountArguments.help()).contains(flag.text());
    }

    @Test
    void the_least_is_the_metadata_device() {
        var options = parse("metadev_path=/m");
        assertThat(options.slot()).isEmpty();
        assertThat(options.http()).isEqualTo(NodeConfig.Http.DEFAULT);
        assertThat(options.mounts().getFirst().readOnly()).isFalse();
        assertThat(options.mounts().getFirst().acl()).isTrue();
        assertThat(options.mounts().getFirst().cpuLatency()).isEqualTo(CpuLatency.AUTO);
        assertThat(parse("metadev_path=/m,quorum_slot_nr=-1,http=99").http().port()).isEqualTo(99);
    }

    @Test
    void what_fstab_says_to_mount_is_passed_over_and_flags_of_mount_count() {
        assertThat(parse("defaults,_netdev,nofail,noauto,user=me,nousers,noowner,nogroup,uhelper=a,helper=b,x-systemd.automount,comment=a,rw,suid,relatime,metadev_path=/m").mounts().getFirst().flags()).isEmpty();
        assertThat(parse("async,diratime,norelatime,strictatime,nostrictatime,lazytime,nolazytime,noiversion,nomand,silent,symfollow,metadev_path=/m").mounts().getFirst().flags()).isEmpty();
        assertThat(parse("nosuid,noatime,nodiratime,noexec,nosymfollow,nodev,dirsync,sync,norecall,dos_offline,gateway,norebind,metadev_path=/m").mounts().getFirst().flags()).containsExactlyInAnyOrder(MountFlag.values());
        refused("metadev_path=/m,suid,nosuid", "contradict");
        refused("metadev_path=/m,sync,async", "contradict");
        refused("metadev_path=/m,noatime=1", "takes no value");
    }

    @Test
    void hosts_take_the_place_of_devices() {
        assertThat(parseOf("a,b:99,[::1]:7:/", "secret=s").volume()).isEqualTo(new NodeConfig.Served(List.of("a", "b:99", "[::1]:7"), Path.of("/cwd/s")));
        for (var wrong : List.of(":/", "a,:/", "a:port:/", "a:70000:/", ":::1:/", "a b:/"))
            assertThatThrownBy(() -> parseOf(wrong, "secret=s")).as(wrong).isInstanceOf(NodeConfig.Invalid.class).hasMessageContaining("want");
        assertThatThrownBy(() -> parseOf("a:/", "ro")).hasMessageContaining("secret=FILE is missing");
        assertThatThrownBy(() -> parseOf("a:/", "secret=s,metadev_path=/m")).hasMessageContaining("metadev_path is for devices of this machine");
        refused("secret=s,metadev_path=/m", "secret is for devices of other machines");
    }

    @Test
    void unknown_contradictory_and_repeated_options_are_errors() {
        refused("metadev_path=/m,quorum_slot=0", "unknown option 'quorum_slot'");
        refused("quorum_slot_nr=0", "metadev_path");
        refused("metadev_path=/m,ro,rw", "contradict");
        refused("metadev_path=/m,allow_other,noallow_other", "contradict");
        refused("metadev_path=/m,quorum_slot_nr=0,quorum_slot_nr=1", "twice");
        refused("metadev_path=/m,quorum_slot_nr=15", "15");
        refused("metadev_path=/m,quorum_slot_nr=-2", "-2");
        refused("metadev_path=/m,http=here", "http");
        refused("metadev_path=/m,http=1.2.3.4:99999", "http");
        refused("metadev_path=/m,cache=big", "cache");
        refused("metadev_path=/m,log=loud", "loud");
        refused("metadev_path=/m,transport=pigeon", "dev-fuse");
        refused("metadev_path=/m,cpu_latency=slow", "'slow'");
        refused("metadev_path=/m,quorum_slot_nr=1.5", "option quorum_slot_nr: '1.5'");
        refused("metadev_path=/m,data_prealloc_blocks=-1", "option data_prealloc_blocks");
        refused("metadev_path=/m,data_prealloc_contig_only=yes", "0 or 1");
        refused("metadev_path=/m,noatime,relatime", "contradict");
        refused("metadev_path=/m,ro=1", "takes no value");
        refused("metadev_path=", "wants a value");
    }

    private static void refused(String options, String why) {
        assertThatThrownBy(() -> parse(options)).as(options).isInstanceOf(IllegalArgumentException.class).hasMessageContaining(why);
    }

    @Test
    void a_client_from_fstab_waits_for_its_cluster() {
        var unit = "0::/system.slice/archive.mount\n";
        assertThat(MountArguments.retry(List.of("nofail"), "0::/system.slice/cloud-init.service\n")).as("mount -a").isZero();
        assertThat(MountArguments.retry(List.of("ro,_netdev"), unit)).isZero();
        assertThat(MountArguments.retry(List.of("ro,nofail"), unit)).hasMinutes(10_000);
        assertThat(MountArguments.retry(List.of("nofail", "retry=2"), "")).hasMinutes(2);
        assertThatThrownBy(() -> MountArguments.retry(List.of("retry=1h"), unit)).hasMessageContaining("number of minutes");
    }
}
