package dev.cairn.quorum.server.core;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.FileGrew;
import dev.cairn.proto.FindUsers;
import dev.cairn.proto.InUse;
import dev.cairn.proto.LockMode;
import dev.cairn.proto.LockName;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerRequest;
import dev.cairn.transaction.GroupFilter;
import dev.cairn.transaction.Tx;
import java.time.Duration;
import java.util.List;
import java.util.function.LongFunction;
import java.util.stream.LongStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/// Counts the messages that an unlink and an append cost a hundred mounts.
class GroupUsersTest extends ServerWithReader {
    private static final LockName GROUP = group(5000);
    private static final long INO = GROUP.getGroup() * Tx.GROUP_INODES + 1;
    private static final FindUsers UNLINK = FindUsers.newBuilder().addInos(INO).build();
    private static final FindUsers APPEND = FindUsers.newBuilder().setGrew(FileGrew.newBuilder().setIno(INO).setSize(1)).build();

    @BeforeEach
    void mountAll() {
        for (long nr = 1; nr <= 98; nr++) {
            long rid = (nr << 32) + 1;
            add("key" + nr, rid);
            register(rid);
            acquire(rid, group(nr), LockMode.LOCK_READ);
        }
        nameGroups(new GroupFilter().words());
    }

    /// All other mounts have only the root.
    private void nameGroups(long... ofReader) {
        pushed.clear();
        pass(Duration.ofSeconds(2), () -> false);
        answerAll(rid -> rid == READER ? ofReader : new GroupFilter().words());
    }

    private void answerAll(LongFunction<long[]> inos) {
        for (var message : pushed.stream().filter(ServerMessage::hasAskInUse).toList()) {
            send(message.getRid(), ServerRequest.newBuilder().setInUse(InUse.newBuilder().setQuestion(message.getAskInUse().getQuestion())
                    .addAllInos(LongStream.of(inos.apply(message.getRid())).boxed().toList())));
        }
    }

    /// Returns the receiver of each message.
    private List<Long> cost(FindUsers question, long... open) {
        pushed.clear();
        long asked = send(WRITER, ServerRequest.newBuilder().setFindUsers(question));
        answerAll(_ -> open);
        assertThat(replies).containsKey(asked);
        return pushed.stream().map(ServerMessage::getRid).toList();
    }

    private void failOver() {
        startServer();
        for (long rid : running) {
            send(rid, ServerRequest.newBuilder().setRegisterMount(mount(rid).setAgain(true).setTerm(state.term())));
        }
    }

    @Test
    void only_a_mount_that_has_had_the_lock_is_asked() {
        assertThat(cost(UNLINK)).isEmpty();
        assertThat(cost(APPEND)).isEmpty();
        release(READER, acquire(READER, GROUP, LockMode.LOCK_READ));
        assertThat(cost(APPEND, INO)).containsExactly(READER);
        assertThat(cost(APPEND)).containsExactly(READER);
        assertThat(cost(APPEND)).as("it has closed the file").isEmpty();
        assertThat(cost(UNLINK)).as("its kernel may know the file").containsExactly(READER);
        long held = acquire(READER, GROUP, LockMode.LOCK_READ);
        assertThat(cost(APPEND)).containsExactly(READER);
        release(READER, held);
        assertThat(cost(APPEND)).as("it may have opened the file after its answer").containsExactly(READER);
    }

    @Test
    void an_unlink_in_the_root_leaves_out_mounts_that_know_only_the_root() {
        var unlink = FindUsers.newBuilder().addInos(2).build();
        assertThat(cost(unlink, GroupFilter.NO_ROOT_FILES)).hasSize(99);
        assertThat(cost(unlink)).isEmpty();
        long held = acquire(READER, LOCK, LockMode.LOCK_READ);
        assertThat(cost(unlink, GroupFilter.NO_ROOT_FILES)).containsExactly(READER);
        release(READER, held);
        assertThat(cost(unlink)).as("it may have looked the file up after its answer").containsExactly(READER);
        assertThat(cost(unlink, GroupFilter.NO_ROOT_FILES)).as("it knew another file").containsExactly(READER);
        assertThat(cost(unlink)).isEmpty();
    }

    @Test
    void a_new_server_asks_all_until_they_have_named_their_groups() {
        failOver();
        answerAll(_ -> new GroupFilter().words());
        assertThat(cost(UNLINK)).as("answers to the former server do not count").hasSize(99);
        var open = new GroupFilter();
        open.addInode(INO);
        nameGroups(open.words());
        assertThat(cost(UNLINK)).containsExactly(READER);
    }

    @Test
    void a_mount_of_version_0_8_is_always_asked() {
        failOver();
        nameGroups();
        assertThat(List.of(cost(UNLINK), cost(APPEND), cost(APPEND))).containsOnly(List.of(READER));
    }

    @Test
    void the_readers_of_a_file_are_known_only_if_no_older_mount_may_use_it() {
        var question = FindUsers.newBuilder().setWrittenIno(INO).setCountsReaders(true);
        assertThat(ask(WRITER, ServerRequest.newBuilder().setFindUsers(question)).getUsersFound().getKnowsReaders()).isTrue();
        for (var version : List.of("0.9.0", "0.10.0")) {
            startServer();
            running.forEach(rid -> send(rid, ServerRequest.newBuilder().setRegisterMount(
                    mount(rid).setVersion(rid == READER ? version : "0.10.0").setAgain(true).setTerm(state.term()))));
            pushed.clear();
            long asked = send(WRITER, ServerRequest.newBuilder().setFindUsers(question));
            answerAll(_ -> new long[0]);
            assertThat(replies.get(asked).getUsersFound().getKnowsReaders()).as(version).isEqualTo(version.equals("0.10.0"));
        }
    }

    @Test
    void no_append_waits_for_a_sleeping_mount() {
        release(READER, acquire(READER, GROUP, LockMode.LOCK_READ));
        running.remove(READER);
        pass(Duration.ofSeconds(10), () -> false);
        assertThat(ask(WRITER, ServerRequest.newBuilder().setFindUsers(APPEND))).isNotNull();
        assertThat(ask(WRITER, ServerRequest.newBuilder().setFindUsers(UNLINK))).as("it may have the file open").isNull();
    }
}
