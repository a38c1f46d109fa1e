package dev.cairn.node.cli.nodes;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.node.cluster.ActivityView;
import dev.cairn.proto.ActivitySurvey;
import dev.cairn.proto.ActivitySurvey.Mount.State;
import dev.cairn.proto.CallCounts;
import dev.cairn.proto.MountActivity;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

class TopTextTest {
    private final ActivitySurvey.Builder survey = ActivitySurvey.newBuilder();
    private final TreeMap<Long, Long> deleted = new TreeMap<>();

    private MountActivity.Builder busy(String node, String program, long calls) {
        var counts = CallCounts.newBuilder().setCalls(calls).setReadBytes(2 << 20);
        var activity = survey.addMountsBuilder().setNode(node).getActivityBuilder().setWindowMillis(2000).setTotal(counts);
        activity.addProgramsBuilder().setCounts(counts).getCallerBuilder().setUid(1000).setPid(7).setProgram(program);
        return activity;
    }

    private List<String> lines(int linesMax) {
        return new TopText(new ActivityView(survey.build(), deleted).report().build(), Map.of(1000L, "ann")).lines(linesMax).stream()
                .map(line -> line.strip().replaceAll(" +", " ")).toList();
    }

    @Test
    void a_user_adds_up_over_machines_and_names_stay_text() {
        busy("a", "cp", 20);
        busy("b", "x\n\033[2J%s", 200);
        assertThat(lines(Integer.MAX_VALUE))
                .containsSubsequence("100 1M 0 b", "10 1M 0 a", "110 2M 0 ann", "100 1M 0 x\\n\\u001b[2J%s 7 ann b");
    }

    @Test
    void a_hundred_busy_clients_leave_room_for_a_lock_and_a_deleted_file() {
        for (int nr = 0; nr < 100; nr++) {
            busy("c" + nr, "cat", 2);
        }
        deleted.put(9L, 1L << 30);
        busy("b", "rsync", 2000).addHeldInos(9).addLocksBuilder().setIno(8).setFirst(5).setLast(6).setWaitedMillis(14_000);
        assertThat(lines(22)).hasSizeLessThanOrEqualTo(22)
                .contains("1000 1M 0 rsync 7 ann b", "waits 14 s ? ? ? b inode 8 fcntl read 5-6", "1G ? ? ? b inode 9");
    }

    @Test
    void a_deleted_file_without_a_holder_is_shown_only_while_a_machine_is_silent() {
        busy("a", "cp", 2);
        deleted.put(9L, 1L << 30);
        assertThat(lines(99)).noneMatch(line -> line.contains("inode 9"));
        survey.addMountsBuilder().setNode("laptop").setState(State.SILENT);
        assertThat(lines(99)).contains("unknown: these machines are silent: laptop", "1G ? ? ? perhaps laptop inode 9");
    }
}
