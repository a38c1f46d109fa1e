package dev.cairn.tier;

import dev.cairn.proto.HistoryPass;
import dev.cairn.proto.KeepState;
import dev.cairn.text.Json;
import java.io.IOException;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.NullMarked;

/// The tier's file with the state of the [KeepRules].
@NullMarked
public record KeepFile(TierState files) {
    public static final String NAME = "keep";

    public KeepState read() throws IOException {
        var line = files.line(NAME);
        if (!line.isEmpty()) {
            return Json.read(line, KeepState.newBuilder()).build();
        }
        // Version 0.4 has only noted what its last pass went by.
        var text = files.line(TierDirectory.HISTORY);
        var pass = Json.read(text.isEmpty() ? "{}" : text, HistoryPass.newBuilder());
        return KeepState.newBuilder().setHistory(KeepRules.period(pass.getKeepSec())).setSeenSec(pass.getStartedSec()).build();
    }

    /// The state as an agent would store it now.
    public KeepState read(Policy policy, long nowSeconds) throws IOException {
        return KeepRules.follow(KeepRules.observe(read(), nowSeconds), policy);
    }

    /// @param waits false: while another agent is at the file, the changed state is returned and not stored
    public KeepState update(UnaryOperator<KeepState> change, boolean waits) throws IOException {
        var stored = read();
        var next = change.apply(stored);
        if (!KeepRules.isWorthStoring(stored, next)) {
            return next;
        }
        files.create(NAME);
        try (var lock = files.lock(NAME, waits)) {
            if (lock != null) {
                next = change.apply(read());
                files.replace(NAME, Json.sparse(next));
            }
            return next;
        }
    }
}
