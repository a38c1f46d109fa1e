package dev.cairn.quorum.server;

import dev.cairn.proto.GuardReport;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SpaceReport;
import dev.cairn.quorum.server.core.ArchiveStatus;
import dev.cairn.quorum.server.decision.Eviction;
import dev.cairn.quorum.state.LimitTable;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;

/// What an operator sees of a volume's server. Published by the server's node at each change of phase and at ticks.
///
/// @param phase       what the server is doing
/// @param problem     why it does not serve, or what is wrong although it does
/// @param term        0 before the first one
/// @param dataComes   an archive's agent is freeing data blocks, and who needs some waits
/// @param runsByLevel number of live runs, level 0 (commit logs) first
/// @param mergeDebt   metadata blocks of commit logs that wait for a merge
/// @param mergeJobs   that are out with mounts
/// @param exceeded    soft limits
/// @param archive     files that are elsewhere, and their agents
/// @param scheduleTrouble why a scheduled snapshot cannot be made; empty when all are
/// @param longestStep of the last minute or two, without the waits for the journal
/// @param restarts    why the server keeps restarting; empty when it does not
public record ServerStatus(Phase phase, Optional<String> problem, Instant since, long term, int slot, int mounts,
        SpaceReport space, boolean metadataLow, boolean dataLow, boolean dataComes, List<Integer> runsByLevel, long mergeDebt,
        int mergeJobs, long requests, long batches, List<LimitTable.Excess> exceeded, ArchiveStatus archive, String scheduleTrouble,
        Duration longestStep, String restarts, List<Eviction> evictions, List<SnapshotInfo> heldByRestores, GuardReport guard) {
    public enum Phase {
        /// Recovering from the journal, or waiting before it is tried again.
        STARTING,
        SERVING,
        /// Will not start before somebody repairs something.
        REFUSED,
        STOPPED
    }

    public static ServerStatus of(Phase phase, Optional<String> problem, int slot) {
        return new ServerStatus(phase, problem, Instant.now(), 0, slot, 0, SpaceReport.getDefaultInstance(), false, false, false,
                List.of(), 0, 0, 0, 0, List.of(), ArchiveStatus.NONE, "", Duration.ZERO, "", List.of(), List.of(),
                GuardReport.getDefaultInstance());
    }

    public ServerStatus withProblem(Optional<String> other) {
        return other.isEmpty() ? this : new ServerStatus(phase, other, since, term, slot, mounts, space, metadataLow, dataLow, dataComes,
                runsByLevel, mergeDebt, mergeJobs, requests, batches, exceeded, archive, scheduleTrouble, longestStep, restarts, evictions,
                heldByRestores, guard);
    }

    ServerStatus withRestarts(String why) {
        return new ServerStatus(phase, problem, since, term, slot, mounts, space, metadataLow, dataLow, dataComes,
                runsByLevel, mergeDebt, mergeJobs, requests, batches, exceeded, archive, scheduleTrouble, longestStep, why, evictions,
                heldByRestores, guard);
    }
}
