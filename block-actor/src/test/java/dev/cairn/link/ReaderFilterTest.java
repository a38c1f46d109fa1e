package dev.cairn.link;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import com.google.protobuf.UnknownFieldSet;
import dev.cairn.proto.AcquireLock;
import dev.cairn.proto.AwaitContents;
import dev.cairn.proto.BlockRange;
import dev.cairn.proto.ContentsWait;
import dev.cairn.proto.DeviceRequest;
import dev.cairn.proto.FileLock;
import dev.cairn.proto.FollowMap;
import dev.cairn.proto.HeldLock;
import dev.cairn.proto.LockDelegation;
import dev.cairn.proto.LockFile;
import dev.cairn.proto.LockMode;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.NodeRequest;
import dev.cairn.proto.RegisterMount;
import dev.cairn.proto.ReleaseLock;
import dev.cairn.proto.ReleaseLocks;
import dev.cairn.proto.RenewLease;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.WriteReport;
import dev.cairn.util.TokenBucket;
import java.time.Duration;
import java.util.List;
import java.util.SplittableRandom;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class ReaderFilterTest {
    private static final long KEY = 0x1234_5678_9abc_def0L;
    private static final long RID = 0x1234_5678_0000_0001L;
    private static final List<Message> ENVELOPES = List.of(request().build(), NodeRequest.getDefaultInstance(),
            DeviceRequest.getDefaultInstance());

    private static ServerRequest.Builder request() {
        return ServerRequest.newBuilder().setRid(RID).setRequestNr(1);
    }

    private static RegisterMount.Builder mount() {
        return RegisterMount.newBuilder().setNodeId("d-1").setVersion("0.8.0").setServed(true);
    }

    private static String refusal(ServerRequest.Builder request) {
        return ReaderFilter.refusal(request.build(), KEY).orElse("");
    }

    @Test
    void every_kind_of_request_has_one_row() {
        assertThat(ENVELOPES.stream().flatMap(envelope -> RandomMessages.kinds(envelope).stream()))
                .as("a new kind needs its row in ReaderFilter: in REFUSED_KINDS, unless a mount that only reads has to send it")
                .allMatch(kind -> ReaderFilter.PERMITTED.contains(kind) != ReaderFilter.REFUSED_KINDS.contains(kind));
    }

    @Test
    void every_field_of_a_permitted_kind_has_one_row() {
        var undecided = ENVELOPES.stream().flatMap(envelope -> reachableFields(envelope.getDescriptorForType())).distinct()
                .filter(field -> !ReaderFilter.REFUSED_KINDS.contains(field))
                .filter(field -> ReaderFilter.PERMITTED.contains(field) == ReaderFilter.REFUSED_FIELDS.contains(field));
        assertThat(undecided.map(FieldDescriptor::getFullName))
                .as("a new field needs its row in ReaderFilter: in REFUSED_FIELDS, unless a mount that only reads has to send it")
                .isEmpty();
    }

    private static Stream<FieldDescriptor> reachableFields(Descriptor type) {
        return type.getFields().stream().flatMap(field -> Stream.concat(Stream.of(field),
                field.getJavaType() == FieldDescriptor.JavaType.MESSAGE && ReaderFilter.PERMITTED.contains(field)
                        ? reachableFields(field.getMessageType()) : Stream.empty()));
    }

    @Test
    void no_request_of_a_refused_kind_passes() {
        var messages = new RandomMessages(new SplittableRandom(1));
        for (var envelope : ENVELOPES) {
            for (var kind : RandomMessages.kinds(envelope).stream().filter(ReaderFilter.REFUSED_KINDS::contains).toList()) {
                assertThat(ReaderFilter.refusal(messages.ofKind(envelope, kind), KEY)).get().asString().endsWith("." + kind.getName());
            }
        }
    }

    @Test
    void a_permitted_kind_carries_no_change() {
        assertThat(refusal(request().setRenewLease(RenewLease.getDefaultInstance()))).isEmpty();
        assertThat(refusal(request().setRenewLease(RenewLease.getDefaultInstance()).addWrites(WriteReport.getDefaultInstance())))
                .endsWith("ServerRequest.writes");
        assertThat(refusal(request().setFollowMap(FollowMap.newBuilder().addSlowDevices(1)))).endsWith("FollowMap.slow_devices");
        assertThat(refusal(request().setManageCopies(ManageCopies.newBuilder().addRemove(1)))).endsWith("ManageCopies.remove");
        assertThat(refusal(request().setRegisterMount(mount().addSeqs(1)))).endsWith("RegisterMount.seqs");
    }

    @Test
    void a_field_of_a_later_version_is_refused_at_any_depth() {
        var later = UnknownFieldSet.newBuilder().addField(999, UnknownFieldSet.Field.newBuilder().addVarint(1).build()).build();
        var held = HeldLock.newBuilder().setMode(LockMode.LOCK_READ);
        assertThat(refusal(request().setRegisterMount(mount().addHeld(held)))).isEmpty();
        assertThat(refusal(request().setRegisterMount(mount().addHeld(held.setUnknownFields(later))))).contains("a field of HeldLock");
        assertThat(refusal(request().setUnknownFields(later))).contains("a field of ServerRequest");
    }

    @Test
    void a_permitted_number_with_another_type_is_refused() {
        var other = UnknownFieldSet.newBuilder()
                .addField(ServerRequest.RID_FIELD_NUMBER, UnknownFieldSet.Field.newBuilder().addFixed32(1).build()).build();
        assertThat(refusal(request().setRenewLease(RenewLease.getDefaultInstance()).setUnknownFields(other))).contains("does not know");
    }

    @Test
    void a_random_message_passes_only_if_reflection_finds_nothing_unlisted() {
        var messages = new RandomMessages(new SplittableRandom(1));
        for (var envelope : ENVELOPES) {
            for (var kind : RandomMessages.kinds(envelope)) {
                for (int i = 0; i < 50; i++) {
                    var message = messages.mutated(ReaderFilter.stripped(messages.ofKind(envelope, kind)));
                    assertThat(isListed(message) || ReaderFilter.refusal(message, KEY).isPresent()).as("%s", message).isTrue();
                    assertThat(ReaderFilter.stripped(message)).matches(ReaderFilterTest::isListed);
                }
            }
        }
    }

    private static boolean isListed(Object value) {
        return switch (value) {
            case Message message -> message.getUnknownFields().asMap().isEmpty() && message.getAllFields().entrySet().stream()
                    .allMatch(field -> ReaderFilter.PERMITTED.contains(field.getKey()) && isListed(field.getValue()));
            case List<?> all -> all.stream().allMatch(ReaderFilterTest::isListed);
            default -> true;
        };
    }

    @Test
    void no_way_leads_to_a_write_lock() {
        assertThat(refusal(request().setAcquireLock(AcquireLock.newBuilder().setMode(LockMode.LOCK_READ)))).isEmpty();
        assertThat(refusal(request().setAcquireLock(AcquireLock.newBuilder().setMode(LockMode.LOCK_WRITE)))).isNotEmpty();
        assertThat(refusal(request().setReleaseLocks(ReleaseLocks.newBuilder()
                .addLocks(ReleaseLock.newBuilder().setKeep(LockMode.LOCK_WRITE))))).isNotEmpty();
        assertThat(refusal(request().setRegisterMount(mount().addHeld(HeldLock.newBuilder().setMode(LockMode.LOCK_WRITE))))).isNotEmpty();
    }

    @Test
    void no_range_of_a_file_lock_ends_before_it_begins() {
        assertThat(refusals(FileLock.newBuilder().setLast(Long.MAX_VALUE))).containsOnly("");
        assertThat(refusals(FileLock.newBuilder().setFirst(40).setLast(40))).containsOnly("");
        assertThat(refusals(FileLock.newBuilder().setFirst(60).setLast(40))).doesNotContain("");
        assertThat(refusals(FileLock.newBuilder().setLast(-1))).doesNotContain("");
    }

    /// Of each request that brings a file lock to the server.
    private static List<String> refusals(FileLock.Builder lock) {
        return List.of(refusal(request().setLockFile(LockFile.newBuilder().setKind(LockFile.Kind.UNLOCK).setLock(lock))),
                refusal(request().setLockFile(LockFile.newBuilder().setReturned(LockDelegation.newBuilder().addLocks(lock)))),
                refusal(request().setRegisterMount(mount().addFileLocks(lock))));
    }

    @Test
    void a_recall_ends_within_the_largest_file() {
        long lastBlock = Long.MAX_VALUE / 4096;
        assertThat(refusalOfRecall(lastBlock, 1)).isEmpty();
        assertThat(refusalOfRecall(lastBlock, 2)).isNotEmpty();
        assertThat(refusalOfRecall(lastBlock + 1, 0)).isNotEmpty();
    }

    private static String refusalOfRecall(long first, long count) {
        return refusal(request().setAwaitContents(AwaitContents.newBuilder()
                .setWait(ContentsWait.newBuilder().setRange(BlockRange.newBuilder().setFirst(first).setCount(count)))));
    }

    @Test
    void a_recall_of_a_reader_overtakes_no_ordinary_one() {
        assertThat(IntStream.of(Integer.MIN_VALUE, -1, 0, 19)
                .mapToObj(nice -> request().setAwaitContents(AwaitContents.newBuilder().setWait(ContentsWait.newBuilder().setNice(nice))))
                .map(asked -> ReaderFilter.confined(asked.build(), "k").getAwaitContents().getWait().getNice()))
                .containsExactly(0, 0, 0, 19);
    }

    @Test
    void a_reader_names_only_itself() {
        assertThat(refusal(request().setRid(RID + (1L << 32)).setRenewLease(RenewLease.getDefaultInstance()))).endsWith("another mount");
        assertThat(refusal(request().setRegisterMount(mount().setNodeId("other/d-1")))).isNotEmpty();
        assertThat(refusal(request().setRegisterMount(mount().setServed(false)))).isNotEmpty();
        var mount = mount().addFileLocks(FileLock.newBuilder().setRid(7));
        var confined = ReaderFilter.confined(request().setRegisterMount(mount).build(), "k");
        assertThat(confined.getRegisterMount().getNodeId()).isEqualTo("k/d-1");
        assertThat(confined.getRegisterMount().getFileLocks(0).getRid()).isEqualTo(RID);
    }

    @Test
    void an_honest_request_passes_once_it_is_stripped() {
        var follow = FollowMap.newBuilder().setSettledVersion(9).setClaimsJob(true).setVerifies(true);
        assertThat(ReaderFilter.stripped(request().setFollowMap(follow).build()))
                .isEqualTo(request().setFollowMap(FollowMap.newBuilder().setSettledVersion(9)).build());
    }

    @Test
    void a_bucket_allows_a_burst_and_then_its_rate() {
        var bucket = new TokenBucket(Duration.ofNanos(10), 3, 0);
        assertThat(List.of(bucket.take(3, 1000), bucket.take(1, 1009), bucket.take(1, 1010), bucket.take(1, 1010)))
                .containsExactly(true, false, true, false);
    }
}
