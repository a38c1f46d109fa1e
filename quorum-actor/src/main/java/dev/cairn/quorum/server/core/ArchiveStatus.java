package dev.cairn.quorum.server.core;

import dev.cairn.proto.AgentReport;
import java.time.Duration;
import java.util.List;

/// What a volume has elsewhere, who waits for it, and who brings it.
///
/// @param onlineBlocks of files, on the data device
/// @param waits        calls that wait for contents, on all mounts
/// @param longestWait  for how long the first of them has waited
/// @param longestWaitWithSecret the same without the readers, which can wait for blocks that are not offline at all
/// @param done         by all agents together since this server began
public record ArchiveStatus(long onlineBlocks, long offlineBlocks, int waits, Duration longestWait, Duration longestWaitWithSecret,
        List<AgentReport> agents, AgentReport done) {
    public static final ArchiveStatus NONE = new ArchiveStatus(0, 0, 0, Duration.ZERO, Duration.ZERO, List.of(), AgentReport.getDefaultInstance());

    public long agentsInTrouble() {
        return agents.stream().filter(agent -> !agent.getTrouble().isEmpty()).count();
    }
}
