package dev.cairn.node.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.linux.MountNamespaces;
import dev.cairn.linux.MountNamespaces.Namespace;
import dev.cairn.linux.MountTable;
import dev.cairn.linux.MountTable.Entry;
import dev.cairn.node.status.Condition;
import dev.cairn.node.status.Subject;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

/// A host and one service. As in the kernel, a new mount gets the numbers of one that has gone.
class BindNotesTest {
    private static final String OWN = "2 1 0:50 / /archive rw - fuse.cairn cluster rw\n";
    private static final String COPY = "12 11 0:50 / /archive rw - fuse.cairn cluster rw\n";
    private static final String READ_ONLY = COPY.replace("rw -", "ro -");
    private static final String MASK = "13 12 0:20 / /archive/secret rw - tmpfs none rw\n";
    private static final String LOST = "/archive in nginx (800) of nginx.service has lost ";

    private final List<String> restored = new ArrayList<>();
    private BindNotes notes = new BindNotes(List.of());
    private String host = OWN;
    private String namespace = "mnt:[2]";
    private String unit = "nginx.service";
    private String rootFlag = "rw";
    private boolean canRestrict = true;

    private MountNamespaces tables(String service) {
        return new MountNamespaces(List.of(
                new Namespace("", Path.of("/proc/self"), "mnt:[1]", "cairn.service",
                        MountTable.parse("1 1 8:1 / / rw shared:1 - xfs a rw\n" + host)),
                new Namespace("nginx (800)", Path.of("/proc/800"), namespace, unit,
                        MountTable.parse("11 11 8:1 / / " + rootFlag + " - xfs a rw\n" + service))));
    }

    private Entry live() {
        return MountTable.parse(host).entries().getFirst();
    }

    private List<String> look(String service, boolean isServing) {
        notes = notes.updated(tables(service), live(), isServing);
        return notes.losses(tables(service), live()).stream().map(BindFault::text).toList();
    }

    private List<String> remount(String service) {
        notes = notes.remounted(tables(service), live(), (_, flags) -> canRestrict && restored.addAll(flags));
        return notes.losses(tables(service), live()).stream().map(BindFault::text).toList();
    }

    private String verdict() {
        return notes.obstacle(Bind.find(tables(COPY), Set.of("0:50")).getLast()).orElse("replace");
    }

    @Test
    void only_a_bind_that_was_seen_working_without_inner_mounts_is_replaced() {
        look(COPY, false);
        assertThat(verdict()).contains("has not seen it working");
        look(COPY + MASK, true);
        look(COPY, false);
        assertThat(verdict()).isEqualTo("it had another mount at /archive/secret");
        look(COPY, true);
        assertThat(verdict()).isEqualTo("replace");
        namespace = "mnt:[3]";
        assertThat(verdict()).contains("has not seen it working");
    }

    @Test
    void a_bind_whose_cover_the_kernel_has_dropped_is_not_replaced() {
        look(COPY, true);
        look(COPY + MASK.replace("/secret", ""), true);
        assertThat(verdict()).contains("has not seen it working");
    }

    @Test
    void later_mounts_remember_what_a_dead_bind_had() {
        look(COPY + MASK, true);
        host = OWN.replace("0:50", "0:51");
        remount(COPY);
        look(COPY, true);
        assertThat(verdict()).contains("it had another mount");
    }

    @Test
    void a_service_gets_its_flags_back_after_each_outage() {
        look(READ_ONLY, true);
        look("", false);
        assertThat(remount(COPY)).isEmpty();
        assertThat(remount(COPY)).isEmpty();
        assertThat(restored).containsExactly("ro", "ro");
    }

    @Test
    void a_service_that_cannot_be_restricted_is_named_until_it_restarts() {
        canRestrict = false;
        look(READ_ONLY + MASK, true);
        remount(COPY);
        notes = notes.restarted();
        look(COPY, true);
        assertThat(remount(COPY)).containsExactly(LOST + "the flag ro and the mount at /archive/secret");
        // The restarted service may well get the same numbers again.
        assertThat(look(READ_ONLY + MASK, true)).isEmpty();
    }

    @Test
    void a_service_that_had_no_access_is_named_and_cannot_write() {
        rootFlag = "rw master:1";
        look("13 11 0:20 /inaccessible /archive ro - tmpfs none rw\n", true);
        look("", false);
        assertThat(remount(COPY)).containsExactly(LOST + "the mount at /archive/");
        assertThat(restored).containsExactly("ro");
        assertThat(BindFault.condition(Condition.Name.RESTRICTIONS_LOST, "lost", notes.losses(tables(COPY), live()))
                .flatMap(found -> found.subjects().stream()).map(Subject::label)).containsExactly("bind 12 of nginx.service");
    }

    @Test
    void a_service_that_has_restarted_during_the_outage_is_named() {
        look(READ_ONLY, true);
        namespace = "mnt:[3]";
        assertThat(remount(COPY)).containsExactly(LOST + "the flag ro");
        assertThat(restored).isEmpty();
    }

    @Test
    void another_service_with_the_same_numbers_inherits_nothing() {
        look(READ_ONLY, true);
        unit = "smbd.service";
        assertThat(remount(COPY)).isEmpty();
        assertThat(restored).isEmpty();
    }

    @Test
    void a_read_only_system_is_named_only_if_it_has_started_during_an_outage() {
        rootFlag = "ro";
        assertThat(remount(COPY)).isEmpty();
        assertThat(remount(COPY)).isEmpty();
        look("", true);
        assertThat(remount(COPY)).containsExactly(LOST + "the flag ro");
    }

    @Test
    void a_read_only_mount_point_is_named_at_the_first_mount_too() {
        assertThat(remount("15 11 8:1 /archive /archive ro - xfs a rw\n" + COPY.replace("12 11", "12 15")))
                .containsExactly(LOST + "the flag ro");
    }

    @Test
    void the_operator_can_make_a_read_only_mount_writable() {
        host = OWN.replace("rw", "ro");
        look(READ_ONLY, true);
        host = OWN;
        assertThat(remount(COPY)).isEmpty();
        assertThat(restored).isEmpty();
    }

    @Test
    void a_lost_mount_of_the_host_is_named_once_and_until_a_restart() {
        host = OWN + MASK.replace("13 12", "3 2");
        look(COPY + MASK, true);
        host = OWN;
        assertThat(remount(COPY)).containsExactly("/archive has lost the mount at /archive/secret");
        notes = notes.restarted();
        assertThat(look(COPY, true)).isEmpty();
    }
}
