package dev.cairn.node.admin;

import dev.cairn.block.DeviceLabel;
import dev.cairn.block.Formats;
import dev.cairn.block.QuorumSlot;
import dev.cairn.link.Keyring;
import dev.cairn.link.LinkException;
import dev.cairn.proto.FormatRaised;
import dev.cairn.quorum.QuorumException;
import dev.cairn.quorum.access.NodeService;
import dev.cairn.quorum.access.RemoteQuorum;
import dev.cairn.quorum.access.ServerQuestion;
import java.io.IOException;
import java.time.Duration;
import java.util.List;

/// Raises the format of a volume that runs. The server knows the versions of the mounts. A slot need not have a mount, so each
/// one is asked here.
final class RunningUpgrade {
    private static final Duration SLOT_WITHIN = Duration.ofSeconds(10);
    private static final Duration SERVER_WITHIN = Duration.ofSeconds(20);

    private RunningUpgrade() {}

    static FormatRaised run(DeviceLabel label, Keyring keyring, ServerQuestion server, int format) throws IOException {
        requireNewSlots(label, keyring, format);
        try {
            return server.raiseFormat(format, SERVER_WITHIN);
        } catch (QuorumException e) {
            throw new IOException(e.getMessage(), e);
        }
    }

    static void requireNewSlots(DeviceLabel label, Keyring keyring, int format) throws IOException {
        if (label.format() < format) {
            for (var slot : label.slots().all()) requireNew(label, keyring, slot, format);
        }
    }

    private static void requireNew(DeviceLabel label, Keyring keyring, QuorumSlot slot, int format) throws IOException {
        NodeService.Description node;
        try {
            node = RemoteQuorum.describe(label.fsid(), keyring, List.of(slot.link()), SLOT_WITHIN);
        } catch (LinkException e) {
            throw new IOException("slot %d at %s does not say its version (%s); start or remove it, then repeat this command"
                    .formatted(slot.nr(), slot.address(), e.getMessage()), e);
        }
        if (node.formatMax() < format) {
            throw new IOException("slot %d at %s runs Cairn %s; restart every node with Cairn %s, one at a time, then repeat this command"
                    .formatted(slot.nr(), slot.address(), node.version(), Formats.programVersion()));
        }
        if (node.label().slots().version() > label.slots().version()) {
            throw new IOException("the quorum slots have changed since this node started; run the command on a node with a slot");
        }
    }
}
