package dev.cairn.quorum.server.core;

import dev.cairn.proto.AskInUse;
import dev.cairn.proto.FindUsers;
import dev.cairn.proto.InUseTaken;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.UsersFound;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.transaction.GroupFilter;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.LongPredicate;
import java.util.function.ObjLongConsumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// Finds out whether files without a name are open on other machines before one of them is deleted. Soft state: whoever asks
/// asks a new server again.
///
/// An inode without a name cannot be looked up any more, so who does not use it now never will.
final class OpenFilesDesk {
    private static final class Question {
        final long rid, requestNr;
        final FindUsers request;
        final TreeSet<Long> toHear;
        final TreeSet<Long> used = new TreeSet<>();
        boolean knowsWriters = true;
        boolean knowsReaders;

        Question(long rid, long requestNr, FindUsers request, Collection<Long> others) {
            this.rid = rid;
            this.requestNr = requestNr;
            this.request = request;
            this.toHear = new TreeSet<>(others);
            toHear.remove(rid);
        }
    }

    private final ServerState state;
    private final LockTable locks;
    private final GroupUsers users;
    private final LongPredicate reportsReaders;
    private final TreeMap<Long, Question> questions = new TreeMap<>();

    OpenFilesDesk(ServerState state, LockTable locks, GroupUsers users, LongPredicate reportsReaders) {
        this.reportsReaders = reportsReaders;
        this.locks = locks;
        this.users = users;
        this.state = state;
    }

    void ask(DecisionDraft draft, long rid, long requestNr, FindUsers request) {
        for (var asked : questions.values()) if (asked.rid == rid && asked.requestNr == requestNr) return;
        var question = new Question(rid, requestNr, request, involved(request));
        question.knowsReaders = request.getCountsReaders() && question.toHear.stream().allMatch(reportsReaders::test);
        long number = draft.seq();
        if (request.hasGrew()) {
            long group = GroupFilter.groupOf(request.getGrew().getIno());
            for (long other : question.toHear) if (!locks.holdersOfGroup(group).contains(other)) users.askedForOpenFiles(other, group, number);
        }
        if (unlinksInRoot(request))
            for (long other : question.toHear) if (!locks.holdersOfGroup(0).contains(other)) users.askedForRootFiles(other, number);
        questions.put(number, question);
        push(draft, number, question);
        answer(draft, number);
    }

    private static boolean unlinksInRoot(FindUsers request) {
        return request.getInosList().stream().anyMatch(ino -> GroupFilter.groupOf(ino) == 0);
    }

    private List<Long> involved(FindUsers request) {
        var groups = Stream.of(request.getInosList(), request.getWriteBackInosList(), List.of(request.getWrittenIno(), request.getGrew().getIno()))
                .flatMap(List::stream).filter(ino -> ino != 0).map(GroupFilter::groupOf).distinct().toList();
        var holders = groups.stream().flatMap(group -> locks.holdersOfGroup(group).stream()).collect(Collectors.toSet());
        boolean concernsReaders = request.getInosCount() > 0 || request.hasGrew() || request.getCountsReaders();
        return (concernsReaders ? state.mounts() : state.writers()).keySet().stream().filter(rid -> holders.contains(rid) || locks.isUnknown(rid)
                || groups.stream().anyMatch(group -> users.mayUse(rid, group) && !(request.hasGrew() && users.hasNoOpenFile(rid, group)))).toList();
    }

    void inUse(DecisionDraft draft, ServerRequest request) {
        var question = questions.get(request.getInUse().getQuestion());
        if (question != null && !state.isReader(request.getRid())) question.knowsWriters &= request.getInUse().getKnowsWriters();
        if (question != null && question.request.hasGrew() && request.getInUse().getInosCount() == 0)
            users.foundNoOpenFile(request.getRid(), GroupFilter.groupOf(question.request.getGrew().getIno()), request.getInUse().getQuestion());
        users.heard(request.getRid(), request.getInUse());
        boolean noRootFiles = question != null && request.getInUse().getInosList().equals(List.of(GroupFilter.NO_ROOT_FILES));
        if (noRootFiles) users.foundNoRootFile(request.getRid(), request.getInUse().getQuestion());
        heard(draft, request.getRid(), request.getInUse().getQuestion(), noRootFiles ? List.of() : request.getInUse().getInosList());
        draft.reply(request, ServerReply.newBuilder().setInUseTaken(InUseTaken.getDefaultInstance()));
    }

    private void heard(DecisionDraft draft, long rid, long number, List<Long> used) {
        var question = questions.get(number);
        if (question == null || !question.toHear.remove(rid)) return;
        question.used.addAll(used);
        answer(draft, number);
    }

    private void answer(DecisionDraft draft, long number) {
        var question = questions.get(number);
        if (!question.toHear.isEmpty()) return;
        boolean aboutWriters = question.request.getWrittenIno() != 0;
        if ((aboutWriters || question.request.getInosCount() > 0) && state.pausedBeside(state.mounts().get(question.rid).nodeId).isPresent()) return;
        questions.remove(number);
        draft.reply(question.rid, question.requestNr,
                ServerReply.newBuilder().setUsersFound(UsersFound.newBuilder().addAllInos(question.used).setKnowsWriters(aboutWriters && question.knowsWriters)
                        .setKnowsReaders(question.knowsReaders)));
    }

    /// A parking has ended. Only now does the successor know its open files, so no earlier answer counts.
    void askAgain(DecisionDraft draft) {
        var open = List.copyOf(questions.values());
        questions.clear();
        open.forEach(question -> ask(draft, question.rid, question.requestNr, question.request));
    }

    /// A mount that is gone uses nothing.
    void drop(DecisionDraft draft, long rid) {
        questions.values().removeIf(question -> question.rid == rid);
        for (long number : new ArrayList<>(questions.keySet())) heard(draft, rid, number, List.of());
    }

    /// No write-back and no append waits for a silent mount. If that mount has the file's lock, it is given up for the lock.
    void skipSilent(DecisionDraft draft, LongPredicate isSilent) {
        for (long number : List.copyOf(questions.keySet())) {
            var question = questions.get(number);
            if (skipsSilent(question.request) && question.toHear.removeIf(isSilent::test)) answer(draft, number);
        }
    }

    static boolean skipsSilent(FindUsers request) {
        return request.getWriteBackInosCount() > 0 || request.hasGrew();
    }

    /// Once more to those who have not answered: the first message may have been lost.
    void push(DecisionDraft draft) {
        users.push(draft);
        questions.forEach((number, question) -> push(draft, number, question));
    }

    private static void push(DecisionDraft draft, long number, Question question) {
        var ask = AskInUse.newBuilder().setQuestion(number).addAllInos(question.request.getInosList()).setWantsRootFiles(unlinksInRoot(question.request))
                .addAllWriteBackInos(question.request.getWriteBackInosList()).setWrittenIno(question.request.getWrittenIno())
                .setCountsReaders(question.request.getCountsReaders());
        if (question.request.hasGrew()) ask.setGrew(question.request.getGrew());
        for (long other : question.toHear) draft.send(other, ServerMessage.newBuilder().setAskInUse(ask));
    }

    /// Visits each question with each mount that has yet to answer it.
    void forEachUnanswered(ObjLongConsumer<Object> visitor) {
        questions.values().forEach(asked -> asked.toHear.forEach(rid -> visitor.accept(List.of(asked.rid, asked.requestNr), rid)));
    }
}
