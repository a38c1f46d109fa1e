package dev.cairn.quorum.access;

import dev.cairn.proto.CopiesPoll;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.ManageCopies;
import java.util.HashMap;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import org.jspecify.annotations.NullMarked;

/// A node's side of its regular question about the copies: it names the last answer, and completes the next one from it.
@NullMarked
public final class CopiesPoller {
    private final boolean wantsJournal;
    private volatile CopiesReport last = CopiesReport.getDefaultInstance();

    /// @param wantsJournal the reports also have the journal's summary and the devices' generations
    public CopiesPoller(boolean wantsJournal) {
        this.wantsJournal = wantsJournal;
    }

    /// Returns a report with all devices. Several polls may be under way.
    public CompletionStage<CopiesReport> poll(Function<ManageCopies, CompletionStage<CopiesReport>> server) {
        var known = last;
        var poll = CopiesPoll.newBuilder().setKnownRevision(known.getRevision()).setWantsJournal(wantsJournal);
        return server.apply(ManageCopies.newBuilder().setPoll(poll).build()).thenApply(answer -> {
            var whole = answer.getPartial() ? completed(answer, known) : answer;
            last = whole;
            return whole;
        });
    }

    private static CopiesReport completed(CopiesReport answer, CopiesReport known) {
        var changed = new HashMap<Integer, CopiesReport.Device>();
        answer.getDevicesList().forEach(found -> changed.put(found.getDevice().getNr(), found));
        var whole = answer.toBuilder().clearPartial().clearDevices();
        known.getDevicesList().forEach(found -> whole.addDevices(changed.getOrDefault(found.getDevice().getNr(), found)));
        return whole.build();
    }
}
