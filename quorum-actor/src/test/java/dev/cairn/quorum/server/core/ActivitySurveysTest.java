package dev.cairn.quorum.server.core;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import com.google.protobuf.ByteString;
import dev.cairn.proto.ActivitySurvey;
import dev.cairn.proto.ActivitySurvey.Mount.State;
import dev.cairn.proto.AskActivity;
import dev.cairn.proto.FileUse;
import dev.cairn.proto.GetActivity;
import dev.cairn.proto.LockFile;
import dev.cairn.proto.LockUse;
import dev.cairn.proto.MountActivity;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.transaction.ActivityLimits;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/// The fixture's own two mounts have version 0.8.
class ActivitySurveysTest extends ServerWithReader {
    private static final long CLIENT = READER + 1;

    @BeforeEach
    void addClient() {
        running.add(CLIENT);
        send(CLIENT, ServerRequest.newBuilder().setRegisterMount(mount(CLIENT).setVersion("0.10.0")));
    }

    private ServerReply get(long survey, int countMillis, boolean last) {
        return ask(OPERATOR, ServerRequest.newBuilder().setGetActivity(GetActivity.newBuilder().setLast(last)
                .setAsk(AskActivity.newBuilder().setSurvey(survey).setCountMillis(countMillis))));
    }

    private void answer(MountActivity.Builder answer) {
        send(CLIENT, ServerRequest.newBuilder().setMountActivity(answer.setSurvey(1)));
    }

    private List<Long> asked() {
        return pushed.stream().filter(ServerMessage::hasAskActivity).map(ServerMessage::getRid).toList();
    }

    @Test
    void a_mount_is_asked_once_and_an_older_one_never() {
        lockFile(WRITER, 7, LockFile.Kind.TRY);
        assertThat(get(1, 1000, false).getActivitySurvey().getPending()).isTrue();
        answer(MountActivity.newBuilder().setWindowMillis(2000));
        assertThat(get(1, 1000, false).getActivitySurvey().getMountsList()).extracting(ActivitySurvey.Mount::getState,
                        mount -> mount.getActivity().getWindowMillis(), mount -> mount.getActivity().getLocksCount())
                .containsExactly(tuple(State.TOO_OLD, 0, 1), tuple(State.TOO_OLD, 0, 0), tuple(State.ANSWERED, 2000, 0));
        pass(Duration.ofMinutes(1), () -> false);
        assertThat(asked()).containsExactly(CLIENT);
    }

    @Test
    void a_sleeping_client_is_neither_awaited_nor_evicted() {
        running.remove(CLIENT);
        pass(Duration.ofSeconds(20), () -> false);
        assertThat(get(1, 1000, false).getActivitySurvey().getMounts(2).getState()).isEqualTo(State.SILENT);
        pass(Duration.ofMinutes(1), () -> false);
        assertThat(state.mounts()).containsKey(CLIENT);
    }

    @Test
    void the_status_learns_of_a_wait_without_asking_any_mount() {
        lockFile(WRITER, 7, LockFile.Kind.TRY);
        lockFile(WRITER, 8, LockFile.Kind.TRY);
        lockFile(CLIENT, 7, LockFile.Kind.WAIT);
        pass(Duration.ofSeconds(14), () -> false);
        var survey = get(1, 0, false).getActivitySurvey();
        assertThat(survey.getMounts(0).getActivity().getLocksList()).extracting(LockUse::getIno).containsExactly(7L);
        assertThat(survey.getMounts(2).getActivity().getLocks(0).getWaitedMillis()).isBetween(12_000L, 14_000L);
        assertThat(asked()).isEmpty();
    }

    @Test
    void an_awaited_lock_is_listed_among_a_thousand_others() {
        for (int ino = 1; ino <= 1000; ino++) {
            lockFile(WRITER, ino, LockFile.Kind.TRY);
        }
        lockFile(CLIENT, 900, LockFile.Kind.WAIT);
        var holder = get(1, 1000, true).getActivitySurvey().getMounts(0).getActivity();
        assertThat(holder.getLocks(0).getIno()).isEqualTo(900);
        assertThat(holder.getOmittedLocks()).isEqualTo(1000 - ActivityLimits.ROWS_MAX);
    }

    @Test
    void neither_answers_nor_abandoned_surveys_fill_the_server() {
        for (int survey = 1; survey <= ActivitySurveys.SURVEYS_MAX; survey++) {
            get(survey, 1000, false);
        }
        answer(MountActivity.newBuilder().addAllLocks(Collections.nCopies(ActivityLimits.ROWS_MAX + 1, LockUse.getDefaultInstance())));
        answer(MountActivity.newBuilder().addDeleted(FileUse.newBuilder().setPath(ByteString.copyFrom(new byte[1 << 16]))));
        assertThat(get(1, 1000, false).getActivitySurvey().getPending()).isTrue();
        assertThat(get(99, 1000, true).hasRefused()).isTrue();
        pass(Duration.ofSeconds(12), () -> false);
        assertThat(get(99, 1000, true).getActivitySurvey().getMounts(2).getState()).isEqualTo(State.LATE);
    }
}
