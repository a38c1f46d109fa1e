package dev.cairn.quorum.server.core;

import dev.cairn.block.Formats;
import dev.cairn.proto.FormatRaised;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.MountsSeen;
import dev.cairn.proto.RegisterMount;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.VolumeGeometry;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.server.replication.MirrorDesk;
import dev.cairn.quorum.state.ServerState;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;

/// Raises the volume's format, and keeps out mounts that do not know it. The versions of the mounts are soft state: each mount
/// repeats its own when it registers with a new server.
public final class FormatDesk {
    private record Program(String version, int formatMax, boolean takesPartInCuts) {}

    private final ServerState state;
    private final MirrorDesk mirror;
    private final Map<Long, Program> programs = new HashMap<>();

    public FormatDesk(ServerState state, MirrorDesk mirror) {
        this.state = state;
        this.mirror = mirror;
    }

    /// The labels are ahead of the journal when the volume was upgraded while no node ran.
    void startTerm(DecisionDraft draft, VolumeGeometry labels) {
        if (state.format() > Formats.NEWEST) {
            throw new IllegalStateException(Formats.tooNew(state.format()));
        }
        raiseTo(draft, labels.getFormat());
    }

    /// Notes the version of a mount that registers, and returns whether it knows the volume's format.
    boolean admits(long rid, RegisterMount mount) {
        var program = new Program(Formats.versionOfField(mount.getVersion()), Formats.ofField(mount.getFormatMax()),
                mount.getTakesPartInCuts());
        programs.keySet().retainAll(state.mounts().keySet());
        programs.put(rid, program);
        return program.formatMax >= state.format();
    }

    boolean isTooOld(long rid) {
        return programs.containsKey(rid) && programs.get(rid).formatMax < state.format();
    }

    String whyNotAdmitted(long rid) {
        var program = programs.get(rid);
        return "the volume has format %d, and this node's Cairn (%s) opens formats up to %d; install Cairn %s here"
                .formatted(state.format(), program.version, program.formatMax, Formats.programVersion());
    }

    /// False also for a mount that has not registered with this server yet.
    boolean takesPartInCuts(long rid) {
        return programs.containsKey(rid) && programs.get(rid).takesPartInCuts;
    }

    /// Only the version tells: the filter of an older slot would refuse a read-only client that registered with a new field.
    boolean predatesSurveys(long rid) {
        return programs.containsKey(rid) && !knowsGatheredNews(rid);
    }

    boolean knowsGatheredNews(long rid) {
        return programs.containsKey(rid) && Formats.knowsGatheredNews(programs.get(rid).version);
    }

    boolean reportsReaders(long rid) {
        return programs.containsKey(rid) && Formats.reportsReaders(programs.get(rid).version);
    }

    /// The counts for the alarm about mass changes have come with the same version as the reports of readers.
    boolean predatesAlarm(long rid) {
        return programs.containsKey(rid) && !reportsReaders(rid);
    }

    void describe(MountsSeen.Mount.Builder mount) {
        var program = programs.get(mount.getRid());
        if (program != null) {
            mount.setVersion(program.version).setFormatMax(program.formatMax);
        }
    }

    void raise(DecisionDraft draft, ServerRequest request) {
        int before = state.format();
        int format = request.getRaiseFormat().getFormat();
        var obstacle = format > before ? obstacle(format) : Optional.<String>empty();
        if (obstacle.isPresent()) {
            draft.invalid(request, obstacle.get());
            return;
        }
        raiseTo(draft, format);
        draft.reply(request, ServerReply.newBuilder().setFormatRaised(FormatRaised.newBuilder().setFormat(state.format())
                .setFormatBefore(before).setMetadataTwice(MirrorDesk.hasSecondCopy(state))));
    }

    /// An older mount would take fragments for replicas.
    Optional<String> obstacleTo(ManageCopies order) {
        return order.getPolicy().getDataK() != 0 && state.format() < Formats.V5 ? obstacle(Formats.V5) : Optional.empty();
    }

    private Optional<String> obstacle(int format) {
        if (format > Formats.NEWEST) {
            return Optional.of("the server knows formats up to %d; install the new Cairn on all quorum slots first"
                    .formatted(Formats.NEWEST));
        }
        // A reader can claim any version, and can spoil nothing. ReaderDesk shuts it out if it does not know the new format.
        for (var mount : state.writers().values()) {
            var program = programs.get(mount.rid);
            if (program == null) {
                return Optional.of("node %s has not told this server its version yet; see 'cairn status', then try again"
                        .formatted(mount.nodeId));
            }
            if (program.formatMax < format) {
                return Optional.of("node %s runs Cairn %s, which does not know format %d; restart it with the new Cairn, then try again"
                        .formatted(mount.nodeId, program.version, format));
            }
        }
        long lacking = format >= Formats.V4 && state.format() < Formats.V4 && state.journalBlocks().isEmpty()
                ? JournalSpace.blocksLacking(state) : 0;
        return lacking > 0 ? Optional.of(noRoomForJournal(lacking)) : Optional.empty();
    }

    public static String noRoomForJournal(long lackingBlocks) {
        return ("format 4 keeps the journal on the metadata device, which lacks %d blocks of 64 KiB for it; delete something, or enlarge "
                + "the device and run 'cairn resize DIR'").formatted(lackingBlocks);
    }

    public void raiseTo(DecisionDraft draft, int format) {
        int before = state.format();
        if (format > before) {
            draft.emit(ServerEvent.newBuilder().setFormatRaised(ServerEvent.FormatRaised.newBuilder().setFormat(format)));
        }
        if (before < Formats.V4 && format >= Formats.V4) {
            mirror.upgraded(draft);
        }
    }
}
