package dev.cairn.trees.mirror;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.MirrorMoment;
import dev.cairn.proto.MirrorRecord;
import java.util.List;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;

class MirrorPhasesTest {
    private static final MirrorMoment OLD = MirrorMoment.newBuilder().setLocalSnapshot("old").build();
    private static final MirrorMoment NEW = MirrorMoment.newBuilder().setLocalSnapshot("new").build();
    /// A state is a phase, with `h` for a held moment and `p` for a pending one. A dash is an illegal step.
    private static final String STEPS = """
            state        beginPlan    endDetaching abandonPlan  endPlan promote     restore      endRestore  endPromotion
            IDLE         DETACHING:p  -            -            -       -           PROMOTING:p  -           -
            IDLE:h       DETACHING:hp -            -            -       PROMOTING:h PROMOTING:hp -           -
            DETACHING:p  -            ATTACHING:p  ABANDONED:p  IDLE:h  -           PROMOTING:p  -           -
            DETACHING:hp -            ATTACHING:hp ABANDONED:hp IDLE:h  -           PROMOTING:hp -           -
            ATTACHING:p  -            -            ABANDONED:p  IDLE:h  -           PROMOTING:p  -           -
            ATTACHING:hp -            -            ABANDONED:hp IDLE:h  -           PROMOTING:hp -           -
            ABANDONED:p  DETACHING:p  -            -            -       -           PROMOTING:p  -           -
            ABANDONED:hp DETACHING:hp -            -            -       -           PROMOTING:hp -           -
            PROMOTING:hp DETACHING:hp -            -            -       -           PROMOTING:hp PROMOTING:h -
            PROMOTING:h  DETACHING:hp -            -            -       PROMOTING:h PROMOTING:hp -           PROMOTED:h
            PROMOTED:h   DETACHING:hp -            -            -       -           -            -           -
            """;
    private static final String STARTS = """
            state        pull             --resync promote         --snapshot
            IDLE         FIRST            RESYNC   REFUSE_EMPTY    RESTORE_CHOSEN
            IDLE:h       INCREMENTAL      RESYNC   KEEP            RESTORE_CHOSEN
            DETACHING:p  FINISH_PLAN      RESYNC   FINISH_PLAN     RESTORE_CHOSEN
            DETACHING:hp FINISH_PLAN      RESYNC   FINISH_PLAN     RESTORE_CHOSEN
            ATTACHING:p  FINISH_PLAN      RESYNC   FINISH_PLAN     RESTORE_CHOSEN
            ATTACHING:hp FINISH_PLAN      RESYNC   FINISH_PLAN     RESTORE_CHOSEN
            ABANDONED:p  REPAIR           RESYNC   REFUSE_EMPTY    RESTORE_CHOSEN
            ABANDONED:hp REPAIR           RESYNC   RESTORE_HELD    RESTORE_CHOSEN
            PROMOTING:hp REFUSE_PROMOTING RESYNC   RESTORE_PENDING RESTORE_CHOSEN
            PROMOTING:h  REFUSE_PROMOTING RESYNC   KEEP            RESTORE_CHOSEN
            PROMOTED:h   REFUSE_PROMOTED  RESYNC   REFUSE_PROMOTED REFUSE_PROMOTED
            """;

    private static MirrorRecord parse(String state) {
        var record = MirrorRecord.newBuilder().setPhase(MirrorRecord.Phase.valueOf(state.split(":")[0]));
        if (state.contains("h")) {
            record.setHeld(OLD);
        }
        return (state.contains("p") ? record.setPending(NEW) : record).build();
    }

    private static String after(MirrorRecord record, UnaryOperator<MirrorRecord> step) {
        try {
            var next = step.apply(record);
            return next.getPhase() + ":" + (next.hasHeld() ? "h" : "") + (next.hasPending() ? "p" : "");
        } catch (IllegalStateException _) {
            return "-";
        }
    }

    private static List<String[]> rows(String table) {
        return table.lines().skip(1).map(line -> line.split(" +", 2)).toList();
    }

    @Test
    void each_step_is_legal_only_where_the_table_says() {
        List<UnaryOperator<MirrorRecord>> steps = List.of(record -> MirrorPhases.beginPlan(record, NEW, false), MirrorPhases::endDetaching,
                MirrorPhases::abandonPlan, record -> MirrorPhases.endPlan(record, 1), record -> MirrorPhases.beginPromotion(record, null),
                record -> MirrorPhases.beginPromotion(record, OLD), record -> MirrorPhases.endRestore(record, 1),
                MirrorPhases::endPromotion);
        for (var row : rows(STEPS)) {
            assertThat(steps.stream().map(step -> after(parse(row[0]), step)).collect(Collectors.joining(" "))).as(row[0])
                    .isEqualToNormalizingWhitespace(row[1]);
        }
    }

    @Test
    void each_state_has_a_way_on() {
        for (var row : rows(STARTS)) {
            var record = parse(row[0]);
            assertThat("%s %s %s %s".formatted(MirrorPhases.pullStart(record, false), MirrorPhases.pullStart(record, true),
                    MirrorPhases.promotionStart(record, false), MirrorPhases.promotionStart(record, true))).as(row[0])
                    .isEqualToNormalizingWhitespace(row[1]);
        }
    }

    @Test
    void a_failed_plan_stays_and_can_still_become_the_held_moment() {
        var failed = MirrorPhases.failPlan(parse("ATTACHING:hp"));
        assertThat(failed.getPlanFailed()).isTrue();
        var finished = MirrorPhases.endPlan(failed, 7);
        assertThat(finished.getHeld()).isEqualTo(NEW.toBuilder().setLocalNr(7).build());
        assertThat(finished.getPlanFailed()).isFalse();
    }
}
