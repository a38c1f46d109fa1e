package dev.cairn.link;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import com.google.protobuf.WireFormat;
import dev.cairn.proto.AcquireLock;
import dev.cairn.proto.AwaitContents;
import dev.cairn.proto.BlockRange;
import dev.cairn.proto.CallCounts;
import dev.cairn.proto.Caller;
import dev.cairn.proto.ContentsWait;
import dev.cairn.proto.CopiesPoll;
import dev.cairn.proto.DeviceRequest;
import dev.cairn.proto.ExchangeSummaries;
import dev.cairn.proto.Farewell;
import dev.cairn.proto.FileLock;
import dev.cairn.proto.FileUse;
import dev.cairn.proto.FilesRead;
import dev.cairn.proto.FindUsers;
import dev.cairn.proto.FollowMap;
import dev.cairn.proto.GetSnapshots;
import dev.cairn.proto.GetTotals;
import dev.cairn.proto.HeldLock;
import dev.cairn.proto.InUse;
import dev.cairn.proto.ListWaits;
import dev.cairn.proto.LockCheck;
import dev.cairn.proto.LockDelegation;
import dev.cairn.proto.LockFile;
import dev.cairn.proto.LockMode;
import dev.cairn.proto.LockName;
import dev.cairn.proto.LockUse;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.MountActivity;
import dev.cairn.proto.NodeRequest;
import dev.cairn.proto.OpenDevice;
import dev.cairn.proto.Park;
import dev.cairn.proto.ProgramCalls;
import dev.cairn.proto.ReadBytes;
import dev.cairn.proto.RegisterMount;
import dev.cairn.proto.ReleaseLock;
import dev.cairn.proto.ReleaseLocks;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.StopWaiting;
import dev.cairn.proto.TotalCounts;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Lists all that the holder of a client key may send. Every kind and field that is not listed is refused, also one that a later
/// version adds. It has no state, no clock and no I/O. docs/design/client-keys.md has the design.
///
/// Before you permit a field, read every handler behind it, and assume that the field can have any value.
@NullMarked
public final class ReaderFilter {
    /// The kinds of request that a reader may not send. Only a test reads this, which fails when a kind is neither here nor permitted.
    static final Set<FieldDescriptor> REFUSED_KINDS = union(
            fields(ServerRequest.getDescriptor(), """
                    commit_log refill claim_merge complete_merge abandon_merge exchange_seqs process_ended contents_came take_waits
                    fail_waits await_full resize read_state fence_mount find_mount mend_totals set_limits change_snapshots cut_step_done
                    raise_format slots_heard give_up_nodes devices_heard manage_clients claim_blocks get_activity"""),
            fields(NodeRequest.getDescriptor(), "introduce refuse_mount exchange_events"),
            fields(DeviceRequest.getDescriptor(), "write flush start_write_back discard verify"));

    /// The same for the fields of the permitted kinds. An honest reader leaves these out, and has to work without them.
    static final Set<FieldDescriptor> REFUSED_FIELDS = union(
            fields(ServerRequest.getDescriptor(), "writes of_reader"),
            fields(RegisterMount.getDescriptor(), "fresh seqs takes_part_in_cuts read_only"),
            fields(HeldLock.getDescriptor(), "released_by"),
            fields(ReleaseLock.getDescriptor(), "changed"),
            fields(FindUsers.getDescriptor(), "grew write_back_inos written_ino counts_readers"),
            fields(InUse.getDescriptor(), "knows_writers"),
            fields(ContentsWait.getDescriptor(), "nr write node agent"),
            fields(FollowMap.getDescriptor(), """
                    slow_devices damaged ended claims_job held_jobs in_use verifies verified salvage compacts finished_round verifying"""),
            fields(TotalCounts.getDescriptor(), "counts limits"),
            fields(GetSnapshots.getDescriptor(), "wanted_name count_freed describe_blocks"),
            fields(ManageCopies.getDescriptor(), """
                    add remove force policy dry_run wants_map without_data_chunks replaced scrubbed sync_journal cancel"""),
            fields(ExchangeSummaries.getDescriptor(), "own"),
            fields(DeviceRequest.getDescriptor(), "repairs"),
            fields(OpenDevice.getDescriptor(), "unsettled"));

    static final Set<FieldDescriptor> PERMITTED = union(
            fields(ServerRequest.getDescriptor(), """
                    protocol fsid rid request_nr register_mount renew_lease farewell park acquire_lock release_locks find_users in_use
                    lock_file stop_waiting await_contents list_waits follow_map get_manifest get_space_report get_horizon get_mounts
                    get_totals get_snapshots manage_copies mount_activity"""),
            fields(RegisterMount.getDescriptor(), """
                    node_id node_incarnation again held file_locks refused_rid served term more version format_max"""),
            fields(Farewell.getDescriptor(), "changes_lost"),
            fields(HeldLock.getDescriptor(), "name mode seq keep"),
            fields(LockName.getDescriptor(), "kind group"),
            fields(Park.getDescriptor(), "step locked_inos locks_any"),
            fields(AcquireLock.getDescriptor(), "name mode"),
            fields(ReleaseLocks.getDescriptor(), "locks"),
            fields(ReleaseLock.getDescriptor(), "name keep seq"),
            fields(FindUsers.getDescriptor(), "inos"),
            fields(ServerRequest.getDescriptor(), "files_read"),
            fields(FilesRead.getDescriptor(), "inos"),
            fields(InUse.getDescriptor(), "question inos"),
            fields(LockFile.getDescriptor(), "kind lock waiter reclaim wants_delegation returned checked"),
            fields(LockCheck.getDescriptor(), "ino rid request_nr"),
            fields(FileLock.getDescriptor(), "ino rid owner flock first last write pid checkable"),
            fields(LockDelegation.getDescriptor(), "ino request_nr locks"),
            fields(StopWaiting.getDescriptor(), "waiter"),
            fields(AwaitContents.getDescriptor(), "waiter wait snapshot_nr"),
            fields(ContentsWait.getDescriptor(), "range data_version pid uid program nice waited_millis"),
            fields(BlockRange.getDescriptor(), "ino first count"),
            fields(ListWaits.getDescriptor(), "after follow waiter"),
            fields(FollowMap.getDescriptor(), "wants_map map_position settled_version known_round"),
            fields(GetTotals.getDescriptor(), "first last most limited"),
            fields(TotalCounts.getDescriptor(), "kind id second third"),
            fields(GetSnapshots.getDescriptor(), "name nr after_nr sizes manifest lease"),
            fields(ManageCopies.getDescriptor(), "wants_usage wants_epochs poll"),
            fields(CopiesPoll.getDescriptor(), "known_revision wants_journal"),
            fields(MountActivity.getDescriptor(), "survey window_millis total programs locks omitted_locks held_inos deleted"),
            fields(CallCounts.getDescriptor(), "calls read_bytes written_bytes"),
            fields(ProgramCalls.getDescriptor(), "caller counts"),
            fields(Caller.getDescriptor(), "pid uid program"),
            fields(LockUse.getDescriptor(), "ino caller flock write first last waited_millis"),
            fields(FileUse.getDescriptor(), "ino caller path"),
            fields(NodeRequest.getDescriptor(), "describe_volume exchange_summaries"),
            fields(ExchangeSummaries.getDescriptor(), "wants_all known_digests"),
            fields(DeviceRequest.getDescriptor(), "opener map_version priority open read"),
            fields(OpenDevice.getDescriptor(), "device rid epoch uuid"),
            fields(ReadBytes.getDescriptor(), "byte_offset bytes uncached"));

    /// Stands between the key's name and the node's own id. No other node id has it.
    private static final char NAME_END = '/';
    private static final Pattern NODE_ID = Pattern.compile("[0-9a-zA-Z-]{1,64}");
    private static final Pattern VERSION = Pattern.compile("[0-9a-zA-Z.+-]{1,32}");
    private static final long UPPER_HALF = -1L << Integer.SIZE;
    /// An inode group, a batch of orphans, a parking, a delegation and a page of totals all have fewer entries.
    private static final int ENTRIES_MAX = 1024;
    private static final int PROGRAM_BYTES_MAX = 64;
    /// Of a file of the largest size. The offset of a further block overflows in a tier's agent.
    private static final long BLOCKS_MAX = 1L << 51;
    private static final long WAITED_MILLIS_MAX = Duration.ofDays(3650).toMillis();
    /// For each of these bytes a request costs one more token.
    private static final int BYTES_PER_TOKEN = 64;

    private ReaderFilter() {}

    private static Stream<FieldDescriptor> fields(Descriptor type, String names) {
        return Stream.of(names.split("\\s+")).map(name -> Optional.ofNullable(type.findFieldByName(name)).orElseThrow());
    }

    @SafeVarargs
    @SuppressWarnings("varargs")
    private static Set<FieldDescriptor> union(Stream<FieldDescriptor>... rows) {
        return Stream.of(rows).flatMap(row -> row).collect(Collectors.toUnmodifiableSet());
    }

    // ---- what is refused

    /// Why a reader may not send this message; empty if it may.
    public static Optional<String> refusal(Message message, long keyId) {
        return unlistedField(message).or(() -> message instanceof ServerRequest request ? wrongValue(request, keyId) : Optional.empty())
                .map(what -> "a read-only key may not send " + what);
    }

    /// Reads the message's own encoding, because reflection would cost each lock and each read several times as much.
    private static Optional<String> unlistedField(Message message) {
        try {
            return unlistedField(message.getDescriptorForType(), CodedInputStream.newInstance(message.toByteArray()));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static Optional<String> unlistedField(Descriptor type, CodedInputStream encoded) throws IOException {
        for (int tag = encoded.readTag(); tag != 0; tag = encoded.readTag()) {
            var field = type.findFieldByNumber(WireFormat.getTagFieldNumber(tag));
            if (field == null || WireFormat.getTagWireType(tag)
                    != (field.isPacked() ? WireFormat.WIRETYPE_LENGTH_DELIMITED : field.getLiteType().getWireType())) {
                return Optional.of("a field of %s that this node does not know".formatted(type.getName()));
            }
            if (!PERMITTED.contains(field)) {
                return Optional.of(type.getName() + "." + field.getName());
            }
            if (field.getJavaType() == FieldDescriptor.JavaType.MESSAGE) {
                var found = unlistedField(field.getMessageType(), encoded.readBytes().newCodedInput());
                if (found.isPresent()) {
                    return found;
                }
            } else {
                encoded.skipField(tag);
            }
        }
        return Optional.empty();
    }

    private static List<Message> parts(Map.Entry<FieldDescriptor, Object> field) {
        if (field.getKey().getJavaType() != FieldDescriptor.JavaType.MESSAGE) {
            return List.of();
        }
        return field.getValue() instanceof List<?> all ? all.stream().map(Message.class::cast).toList()
                : List.of((Message) field.getValue());
    }

    private static Optional<String> wrongValue(ServerRequest request, long keyId) {
        if (request.getRid() != rid(keyId, request.getRid())) {
            return Optional.of("the id of another mount");
        }
        boolean sound = switch (request.getBodyCase()) {
            case REGISTER_MOUNT -> isSound(request.getRegisterMount());
            case ACQUIRE_LOCK -> request.getAcquireLock().getMode() == LockMode.LOCK_READ;
            // The server takes `keep` as the new mode, even if that is a stronger one.
            case RELEASE_LOCKS -> request.getReleaseLocks().getLocksList().stream().allMatch(lock -> onlyReads(lock.getKeep()));
            case PARK -> request.getPark().getStep() != Park.Step.UNRECOGNIZED && request.getPark().getLockedInosCount() <= ENTRIES_MAX;
            case FIND_USERS -> request.getFindUsers().getInosCount() <= ENTRIES_MAX;
            case FILES_READ -> request.getFilesRead().getInosCount() <= ENTRIES_MAX;
            case IN_USE -> request.getInUse().getInosCount() <= ENTRIES_MAX;
            case LOCK_FILE -> isSound(request.getLockFile());
            case AWAIT_CONTENTS -> isSound(request.getAwaitContents().getWait());
            case FOLLOW_MAP -> request.getFollowMap().getMapPosition() >= 0
                    && (request.getFollowMap().hasMapPosition() || !request.getFollowMap().getWantsMap());
            case GET_TOTALS -> isUpTo(request.getGetTotals().getMost(), ENTRIES_MAX);
            case BODY_NOT_SET -> false;
            default -> true;
        };
        return sound ? Optional.empty() : Optional.of("this request of the kind " + request.getBodyCase());
    }

    private static boolean isSound(RegisterMount register) {
        return NODE_ID.matcher(register.getNodeId()).matches() && VERSION.matcher(register.getVersion()).matches() && register.getServed()
                && register.getHeldList().stream().allMatch(lock -> lock.getMode() == LockMode.LOCK_READ && onlyReads(lock.getKeep()))
                && register.getFileLocksList().stream().allMatch(ReaderFilter::isSound);
    }

    private static boolean isSound(LockFile request) {
        var returned = request.getReturned().getLocksList();
        return request.getKind() != LockFile.Kind.UNRECOGNIZED && isSound(request.getLock()) && returned.size() <= ENTRIES_MAX
                && returned.stream().allMatch(ReaderFilter::isSound);
    }

    /// A range that ends before it begins splits each lock into two that overlap. Each such range could double the server's table.
    private static boolean isSound(FileLock lock) {
        return isUpTo(lock.getFirst(), lock.getLast());
    }

    private static boolean isSound(ContentsWait wait) {
        var range = wait.getRange();
        return isUpTo(range.getFirst(), BLOCKS_MAX - 1) && isUpTo(range.getCount(), BLOCKS_MAX - range.getFirst())
                && isUpTo(wait.getWaitedMillis(), WAITED_MILLIS_MAX) && wait.getProgramBytes().size() <= PROGRAM_BYTES_MAX;
    }

    private static boolean onlyReads(LockMode mode) {
        return mode == LockMode.LOCK_READ || mode == LockMode.LOCK_NONE;
    }

    private static boolean isUpTo(long value, long max) {
        return value >= 0 && value <= max;
    }

    /// What a permitted request costs the server, in units of one lock.
    public static long tokens(ServerRequest request) {
        return (long) request.getSerializedSize() / BYTES_PER_TOKEN + switch (request.getBodyCase()) {
            case PARK -> 10_000;
            case MANAGE_COPIES -> request.getManageCopies().getWantsUsage() ? 10_000 : 500;
            case REGISTER_MOUNT, FILES_READ, GET_MOUNTS -> 1000;
            case FOLLOW_MAP -> request.getFollowMap().getWantsMap() ? 1000 : 10;
            case GET_SNAPSHOTS -> request.getGetSnapshots().getSizes() || request.getGetSnapshots().getManifest() ? 200 : 5;
            case GET_MANIFEST -> 200;
            case GET_HORIZON, GET_TOTALS, LIST_WAITS, RENEW_LEASE -> 50;
            case AWAIT_CONTENTS -> request.getAwaitContents().getSnapshotNr() != 0 ? 100 : 5;
            case LOCK_FILE, STOP_WAITING, GET_SPACE_REPORT -> 5;
            default -> 1;
        };
    }

    // ---- names

    /// The rid with the same lower half among those that belong to the key.
    public static long rid(long keyId, long rid) {
        return (keyId & UPPER_HALF) | (rid & ~UPPER_HALF);
    }

    /// Whether a node id, as the server has it, is that of a reader.
    public static boolean isReader(String nodeId) {
        return nodeId.indexOf(NAME_END) >= 0;
    }

    /// The node id that a reader has chosen for itself.
    public static String ownNodeId(String nodeId) {
        return nodeId.substring(nodeId.indexOf(NAME_END) + 1);
    }

    /// A permitted request as the server gets it: it names no node and no lock owner outside the key.
    public static ServerRequest confined(ServerRequest request, String keyName) {
        var confined = request.toBuilder().setOfReader(true);
        if (request.hasRegisterMount()) {
            var register = confined.getRegisterMountBuilder();
            register.setNodeId(keyName + NAME_END + register.getNodeId());
            register.getFileLocksBuilderList().forEach(lock -> lock.setRid(request.getRid()));
        }
        // The lowest nice is recalled first, and a reader chooses its own.
        if (request.getAwaitContents().getWait().getNice() < 0) {
            confined.getAwaitContentsBuilder().getWaitBuilder().clearNice();
        }
        return confined.build();
    }

    // ---- the honest reader's side

    /// The message without the fields that are not listed. A mount fills in some of them whatever its key is.
    @SuppressWarnings("unchecked")
    public static <M extends Message> M stripped(M message) {
        if (unlistedField(message).isEmpty()) {
            return message;
        }
        var kept = message.newBuilderForType();
        for (var field : message.getAllFields().entrySet()) {
            if (PERMITTED.contains(field.getKey())) {
                var parts = parts(field).stream().map(ReaderFilter::stripped).toList();
                kept.setField(field.getKey(), parts.isEmpty() ? field.getValue() : field.getKey().isRepeated() ? parts : parts.getFirst());
            }
        }
        return (M) kept.build();
    }
}
