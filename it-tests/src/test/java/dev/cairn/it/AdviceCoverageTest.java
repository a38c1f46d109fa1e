package dev.cairn.it;

import static dev.cairn.it.TrialVolume.Kind.CLUSTER;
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
    private static final Set<Kind> ONE_MACHINE = AdviceTrials.ONE_MACHINE;

    private record Cases(Set<Kind> kinds, List<Name> conditions) {
        Stream<String> names() {
            return conditions.stream().flatMap(name -> kinds.stream().map(kind -> name.text() + " on " + kind));
        }
    }

    private static final List<Cases> CANNOT_ARISE = List.of(
            // These need several slots. An only slot that has lost its journal refuses to start.
            on(ONE_MACHINE, Name.SLOT_DOWN, Name.SLOTS_CUT, Name.SLOT_RECOVERING, Name.SLOT_REMOVED),
            // A pair's journal is on its metadata device, and no slot votes on it.
            on(Set.of(PAIR), Name.SLOTS_MISSING, Name.SLOT_OUT, Name.SLOT_BEHIND, Name.JOURNAL_UNPROTECTED),
            // A pair of plain `up` has one node, so no other one evicts its mount, waits for it, or notices its version.
            on(Set.of(PAIR), Name.SECRET_REFUSED, Name.NODE_SILENT, Name.CHANGES_LOST, Name.LOCKS_LOST, Name.GRACE_PERIOD,
                    Name.GUARD_IGNORED),
            // Its devices are two image files that never go out, and have one copy of the data. With another history they refuse to start.
            on(Set.of(PAIR), Name.DISK_DECAYING, Name.SMART_UNREADABLE, Name.RAID_SIGNATURE, Name.HISTORY_CONFLICT, Name.DEVICE_RECOVERED,
                    Name.REBUILD_ROOM_LOW, Name.RESERVE_MISSING, Name.CONVERSION_STALLED, Name.DEVICE_OUT, Name.COPIES_UNREACHABLE),
            // A pair's replicas of metadata share one device. A missing one shows as bad blocks.
            on(Set.of(PAIR), Name.TOO_FEW_COPIES),
            // A disk that fails goes out. The commit then waits for a disk, or its changes are lost.
            on(WITH_DISKS, Name.COMMIT_FAILED));

    /// By the file, below it-tests/src/test, that has the trial. These need hosts, networks or devices of their own.
    private static final Map<String, Cases> TRIED_ELSEWHERE = Map.of(
            "java/dev/cairn/it/FullAndFailingTest.java", on(Set.of(PAIR), Name.MOUNT_FAILED, Name.COMMIT_FAILED),
            "java/dev/cairn/it/HistoriesTest.java", on(Set.of(CLUSTER), Name.HISTORY_CONFLICT),
            "java/dev/cairn/it/PartialCutTest.java", on(Set.of(CLUSTER), Name.SLOTS_CUT),
            "resources/dev/cairn/it/shared-address.sh",
            on(Set.of(CLUSTER), Name.ADDRESS_NO_HOLDER, Name.ADDRESS_NO_STANDBY, Name.GATEWAY_FAILING));

    /// This list only shrinks.
    private static final List<Cases> UNTRIED = List.of(
            // They need hosts with gateways. A shared address is meant for a cluster, and is tried there.
            on(ONE_MACHINE, Name.ADDRESS_NO_HOLDER, Name.ADDRESS_NO_STANDBY, Name.GATEWAY_FAILING),
            // They need a second bad sector under a repair of the metadata, or reads that hang for ten minutes.
            on(Set.of(PAIR), Name.DATA_UNREADABLE, Name.UNCHECKED_BLOCKS));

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
