package dev.cairn.it;

import static dev.cairn.it.TrialVolume.Kind.CLUSTER;
import static dev.cairn.it.TrialVolume.Kind.OWN_DISKS;
import static dev.cairn.it.TrialVolume.Kind.PAIR;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.it.TrialVolume.Kind;
import dev.cairn.node.status.Condition.Name;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/// Each condition needs a trial of its advice on each kind of volume: see docs/design/conditions.md.
class AdviceCoverageTest {
    private static final Set<Kind> EVERY_KIND = AdviceTrials.EVERY_KIND;
    private static final Set<Kind> WITH_DISKS = AdviceTrials.WITH_DISKS;
    private static final Set<Kind> ONE_MACHINE = Set.of(PAIR, OWN_DISKS);

    private record Cases(Set<Kind> kinds, List<Name> conditions) {
        Stream<String> names() {
            return conditions.stream().flatMap(name -> kinds.stream().map(kind -> name.text() + " on " + kind));
        }
    }

    private static final List<Cases> CANNOT_ARISE = List.of(
            // These need several slots.
            on(ONE_MACHINE, Name.SLOTS_MISSING, Name.SLOT_DOWN, Name.SLOTS_CUT, Name.SLOT_OUT, Name.SLOT_RECOVERING, Name.SLOT_BEHIND,
                    Name.SLOT_REMOVED),
            // A pair of plain `up` is two image files, and has one mount and one copy of the data.
            on(Set.of(PAIR), Name.DISK_DECAYING, Name.SMART_UNREADABLE, Name.RAID_SIGNATURE, Name.SECRET_REFUSED, Name.NODE_SILENT,
                    Name.HISTORY_CONFLICT, Name.JOURNAL_UNPROTECTED, Name.DEVICE_RECOVERED, Name.TOO_FEW_COPIES, Name.REBUILD_ROOM_LOW,
                    Name.RESERVE_MISSING, Name.CONVERSION_STALLED, Name.DEVICE_OUT, Name.COPIES_UNREACHABLE));

    /// By the file, below it-tests/src/test, that has the trial. These need hosts, networks or devices of their own.
    private static final Map<String, Cases> TRIED_ELSEWHERE = Map.of(
            "java/dev/cairn/it/FullAndFailingTest.java", on(Set.of(PAIR), Name.MOUNT_FAILED, Name.COMMIT_FAILED),
            "java/dev/cairn/it/HistoriesTest.java", on(Set.of(CLUSTER), Name.HISTORY_CONFLICT),
            "java/dev/cairn/it/PartialCutTest.java", on(Set.of(CLUSTER), Name.SLOTS_CUT),
            "resources/dev/cairn/it/sandboxes.sh", on(Set.of(PAIR), Name.DEAD_BINDS, Name.BARE_BINDS, Name.RESTRICTIONS_LOST));

    /// This list only shrinks.
    private static final List<Cases> UNTRIED = List.of(
            // The advice has no step that ends them, only time does.
            on(EVERY_KIND, Name.CHANGES_LOST, Name.LOCKS_LOST, Name.WRITE_BACK_FAILED, Name.COMMIT_SLOW, Name.GRACE_PERIOD,
                    Name.MERGE_BEHIND, Name.DAMAGE_UNLISTED, Name.SERVER_RESTARTING),
            on(WITH_DISKS, Name.DEVICE_RECOVERED),
            on(Set.of(CLUSTER), Name.SLOT_RECOVERING, Name.SLOT_BEHIND),
            // They need minutes of a fault, a huge volume, a store with Object Lock, or a pull of version 0.7.
            on(EVERY_KIND, Name.CHECK_OVERDUE, Name.TASK_FAILED, Name.UNCHECKED_BLOCKS, Name.HEAP_LOW, Name.NUMBERS_LOW,
                    Name.LOCKS_EXPIRING, Name.TIER_UNPROTECTED, Name.MIRROR_UNCOMPARED),
            // They need hosts with gateways. The tests of the shared address raise them, but do not check their end.
            on(EVERY_KIND, Name.ADDRESS_NO_HOLDER, Name.ADDRESS_NO_STANDBY, Name.GATEWAY_FAILING),
            // They are tried on another kind.
            on(WITH_DISKS, Name.MOUNT_FAILED, Name.COMMIT_FAILED, Name.DEAD_BINDS, Name.BARE_BINDS, Name.RESTRICTIONS_LOST),
            on(ONE_MACHINE, Name.SERVER_UNREACHABLE, Name.STARTING),
            on(Set.of(PAIR), Name.DEVICE_ERROR, Name.BAD_BLOCKS, Name.JOURNAL_SLOW),
            on(Set.of(OWN_DISKS), Name.HISTORY_CONFLICT),
            on(Set.of(CLUSTER), Name.METADATA_DAMAGED, Name.WAITING),
            // Nobody has written their trials yet.
            on(EVERY_KIND, Name.SERVER_TROUBLE, Name.REPAIR_STALLED, Name.DATA_UNREADABLE),
            on(WITH_DISKS, Name.JOURNAL_UNPROTECTED),
            on(Set.of(CLUSTER), Name.SLOT_REMOVED));

    private static Cases on(Set<Kind> kinds, Name... conditions) {
        return new Cases(kinds, List.of(conditions));
    }

    @Test
    void each_condition_is_accounted_for_once_on_each_kind_of_volume() {
        var tried = AdviceTrials.ALL.stream().flatMap(trial -> new Cases(trial.kinds(), trial.conditions()).names()).distinct();
        var listed = Stream.of(CANNOT_ARISE, TRIED_ELSEWHERE.values(), UNTRIED).flatMap(cases -> cases.stream().flatMap(Cases::names));
        var unaccounted = new ArrayList<>(on(EVERY_KIND, Name.values()).names().toList());
        assertThat(Stream.concat(tried, listed).filter(name -> !unaccounted.remove(name))).as("listed twice").isEmpty();
        assertThat(unaccounted).as("conditions without a trial in AdviceTrials").isEmpty();
    }

    @Test
    void the_other_tests_still_name_their_conditions() {
        TRIED_ELSEWHERE.forEach((file, cases) -> assertThat(Path.of("src/test", file)).content()
                .contains(cases.conditions.stream().map(Name::text).toList()));
    }
}
