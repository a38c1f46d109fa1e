package dev.cairn.transaction.mount;

import dev.cairn.proto.AskInUse;
import dev.cairn.proto.ContentsCame;
import dev.cairn.proto.FindUsers;
import dev.cairn.proto.InUse;
import dev.cairn.proto.ServerRequest;
import dev.cairn.transaction.GroupFilter;
import dev.cairn.transaction.state.Transactions;
import java.util.Arrays;
import java.util.List;
import java.util.function.Consumer;

/// What programs on different machines must know of each other, told through the server: who has a file open,
/// and whose wait for offline contents is over.
final class OpenFiles {
    private final MountSettings settings;
    private final Effects effects;
    private final ServerSession session;
    private final Transactions transactions;

    private boolean sayingContentsCame;

    OpenFiles(MountSettings settings, Effects effects, ServerSession session, Transactions transactions) {
        this.settings = settings;
        this.effects = effects;
        this.session = session;
        this.transactions = transactions;
    }

    void findUsers(long[] inos, Consumer<long[]> then) {
        // Without an answer all of them are in use.
        session.await(ServerRequest.newBuilder().setFindUsers(FindUsers.newBuilder().addAllInos(list(inos))),
                reply -> then.accept(reply == null ? inos : array(reply.getUsersFound().getInosList())));
    }

    void answer(AskInUse ask) {
        var listener = settings.listener();
        Consumer<long[]> later = inos -> effects.later(() -> answer(ask, inos));
        long written = ask.getWrittenIno();
        if (ask.getWantsGroups()) listener.findUsedGroups(groups -> later.accept(groups.words()));
        else if (ask.hasGrew()) listener.grew(ask.getGrew().getIno(), ask.getGrew().getSize(), later);
        else if (ask.getWriteBackInosCount() > 0) listener.writeBackFiles(array(ask.getWriteBackInosList()), later);
        else if (written != 0) answer(ask, listener.isOpen(written, ask.getCountsReaders()) ? new long[] {written} : new long[0]);
        else {
            long[] used = listener.inUse(array(ask.getInosList()));
            boolean noRootFiles = used.length == 0 && ask.getWantsRootFiles() && !listener.mayUseRootFiles();
            answer(ask, noRootFiles ? new long[] {GroupFilter.NO_ROOT_FILES} : used);
        }
    }

    private void answer(AskInUse ask, long[] used) {
        session.send(ServerRequest.newBuilder().setInUse(InUse.newBuilder().setQuestion(ask.getQuestion()).addAllInos(list(used))
                .setKnowsWriters(ask.getWrittenIno() != 0)));
    }

    /// Tells of blocks that are no longer offline. One message goes at a time: deleting an archive's files makes very many.
    void tellContentsCame() {
        if (sayingContentsCame || transactions.contentsCame.isEmpty()) return;
        sayingContentsCame = true;
        session.send(ServerRequest.newBuilder().setContentsCame(ContentsCame.newBuilder().addAllRanges(transactions.contentsCame)));
        transactions.contentsCame.clear();
    }

    void contentsCameTaken() {
        sayingContentsCame = false;
        tellContentsCame();
    }

    private static List<Long> list(long[] inos) {
        return Arrays.stream(inos).boxed().toList();
    }

    private static long[] array(List<Long> inos) {
        return inos.stream().mapToLong(Long::longValue).toArray();
    }
}
