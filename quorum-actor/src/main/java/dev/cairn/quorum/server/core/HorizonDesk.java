package dev.cairn.quorum.server.core;

import dev.cairn.proto.Horizon;
import dev.cairn.proto.PassSeqs;
import dev.cairn.proto.SeqsExchanged;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.ServerState;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import java.util.function.LongPredicate;

/// Knows which seqs may still be written, and so up to where the indexes of the volume are complete. Soft state: mounts bring
/// their seqs when they register with a new server.
///
/// A question is answered when everything done before it has a seq below the horizon. Mounts that hold it back are told to
/// commit, or to exchange the seqs of a transaction in which nothing is.
final class HorizonDesk {
    private record Question(long rid, long requestNr, long through) {}

    private record Exchange(long requestNr, SeqsExchanged answer) {}

    private final ServerState state;
    private final ManifestNews manifest;
    /// By rid, the seqs that the mount may still write with.
    private final Map<Long, TreeSet<Long>> seqs = new HashMap<>();
    /// By rid, the mount's last exchange with this server.
    private final Map<Long, Exchange> exchanges = new HashMap<>();
    private final List<Question> questions = new ArrayList<>();

    HorizonDesk(ServerState state, ManifestNews manifest) {
        this.state = state;
        this.manifest = manifest;
    }

    void given(long rid, Collection<Long> more) {
        seqs.computeIfAbsent(rid, _ -> new TreeSet<>()).addAll(more);
    }

    /// A mount commits in the order of its seqs, so the earlier ones have passed too. After a change of servers it may have named one
    /// whose commit was journalled already, and nothing else would remove that while the mount stays busy.
    void passed(long rid, long seq) {
        var left = seqs.get(rid);
        if (left != null) left.headSet(seq, true).clear();
    }

    /// A repeat gets the same seqs, because the mount writes with those of whichever answer arrives first. A repeat of an earlier
    /// exchange needs no answer: a mount has one exchange at a time.
    void exchange(DecisionDraft draft, ServerRequest request) {
        long rid = request.getRid();
        var last = exchanges.get(rid);
        if (last == null || last.requestNr < request.getRequestNr()) {
            last = new Exchange(request.getRequestNr(), SeqsExchanged.newBuilder().setFirstSeq(draft.seq()).setSecondSeq(draft.seq()).build());
            exchanges.put(rid, last);
            seqs.put(rid, new TreeSet<>(List.of(last.answer.getFirstSeq(), last.answer.getSecondSeq())));
        }
        if (last.requestNr == request.getRequestNr()) draft.reply(request, ServerReply.newBuilder().setSeqsExchanged(last.answer));
    }

    void drop(long rid) {
        seqs.remove(rid);
        exchanges.remove(rid);
        questions.removeIf(question -> question.rid == rid);
    }

    void ask(DecisionDraft draft, long rid, long requestNr) {
        if (questions.stream().anyMatch(question -> question.rid == rid && question.requestNr == requestNr)) return;
        questions.add(new Question(rid, requestNr, draft.nextSeq() - 1));
        push(draft);
    }

    /// Tells those who hold a question back, again when the message may have been lost.
    void push(DecisionDraft draft) {
        var pass = PassSeqs.newBuilder().setThrough(through());
        for (long rid : awaited()) draft.send(rid, ServerMessage.newBuilder().setPassSeqs(pass));
    }

    private long through() {
        return questions.stream().mapToLong(Question::through).max().orElse(0);
    }

    /// Mounts that hold a question back.
    List<Long> awaited() {
        long through = through();
        return state.mounts().keySet().stream().filter(rid -> holdsBack(rid, through)).toList();
    }

    /// Whether the mount may still write with a seq up to this one.
    boolean holdsBack(long rid, long through) {
        return seqs.containsKey(rid) && seqs.get(rid).floor(through) != null;
    }

    /// @param allKnown every mount has said which seqs it has
    void answer(DecisionDraft draft, boolean allKnown) {
        if (questions.isEmpty() || !allKnown) return;
        long horizon = now(draft.nextSeq());
        for (var question : List.copyOf(questions)) {
            if (question.through > horizon) continue;
            questions.remove(question);
            manifest.tell(draft, question.rid);
            draft.reply(question.rid, question.requestNr, ServerReply.newBuilder().setHorizon(
                    Horizon.newBuilder().setSeq(horizon).setManifestVersion(state.runs().version())));
        }
    }

    /// Everything up to this seq is committed, provided that every mount has said which seqs it has.
    long now(long next) {
        long horizon = next - 1;
        for (var own : seqs.values()) if (!own.isEmpty()) horizon = Math.min(horizon, own.first() - 1);
        return horizon;
    }

    int waiting() {
        return questions.size();
    }

    int questionCount(LongPredicate rids) {
        return (int) questions.stream().filter(question -> rids.test(question.rid)).count();
    }
}
