package dev.cairn.node.cli.nodes;

import dev.cairn.block.DeviceLabel;
import dev.cairn.block.Formats;
import dev.cairn.node.admin.StoppedUpgrade;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.config.LogSetup;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.layout.VolumeFiles;
import dev.cairn.node.stopped.Format1Conversion;
import dev.cairn.proto.FormatRaised;
import java.io.IOException;
import java.net.SocketException;
import java.net.SocketTimeoutException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "upgrade",
        description = {"Raises a volume's format. Older versions of Cairn cannot use the volume afterwards.", "",
            "First restart every node with this version, one at a time. Then run this command once, while the volume is mounted",
            "or while all its nodes are stopped. It can be interrupted and repeated. The metadata gets a second copy, which takes half",
            "of its device, if at most a quarter of that is in use."})
final class UpgradeCommand extends StateCommand.Printing {
    private static final Duration WITHIN = Duration.ofMinutes(3);

    @Parameters(arity = "0..2", paramLabel = "DIR | META DATA",
            description = "A mount point, or the two devices. Default: the volume of the state directory.")
    List<Path> where = List.of();

    @Option(names = "--format", paramLabel = "N", description = "4, the default, or 6, with which root's restores from snapshots need no "
            + "second copy. Format 6 needs a running volume, and Cairn 0.9 on every node and client.")
    int wanted = Formats.DEFAULT;

    @Override
    public void run() throws Exception {
        if (wanted != Formats.DEFAULT && wanted != Formats.V6) {
            throw usage("--format: give %d or %d".formatted(Formats.DEFAULT, Formats.V6));
        }
        var node = where.size() == 1 ? Optional.of(NodeClient.mountedAt(environment(), environment().absolute(where.getFirst())))
                : state().running().filter(_ -> where.isEmpty()).map(NodeClient::new);
        if (node.isEmpty() && wanted != Formats.DEFAULT) {
            throw new CommandFailure("only a running volume gets format " + wanted + ": start it, and name its mount point");
        }
        var raised = node.isPresent() ? running(node.get()) : stopped();
        if (json) {
            json(raised);
            return;
        }
        boolean same = raised.getFormat() == raised.getFormatBefore();
        if (same) {
            print("the volume has format %d already", raised.getFormat());
        } else {
            print("the volume had format %d and has format %d now", raised.getFormatBefore(), raised.getFormat());
        }
        // Only format 4 brings the second copy.
        if (!same && raised.getFormatBefore() >= Formats.V4) return;
        if (raised.hasMetadataTwice() && !raised.getMetadataTwice()) {
            progress().warn(advice().complete("the metadata has only one copy" + (same ? ""
                    : ", because a second one takes half of the metadata device and would leave little room")
                    + "; 'cairn copies --metadata 2 DIR' makes the second one, or says what it lacks"));
        } else if (!same) {
            advise("%s", raised.hasMetadataTwice() ? "the metadata is kept twice from now on; a mount fills the second copy"
                    : "at the next start the metadata gets a second copy if there is room; 'cairn copies DIR' then shows it");
        }
    }

    private void announce(String fsid, int format) {
        if (!json && format < wanted) {
            progress().now("");
            progress().announce(plan(fsid, format, wanted));
        }
    }

    static String plan(String fsid, int format) {
        return plan(fsid, format, Formats.DEFAULT);
    }

    private static String plan(String fsid, int format, int wanted) {
        return "about to raise volume %s from format %d to %d, which cannot be undone".formatted(fsid, format, wanted);
    }

    private FormatRaised running(NodeClient node) throws IOException {
        var status = node.status().report();
        if (status.getVersion().startsWith("0.1.")) {
            throw new CommandFailure("this node runs Cairn %s; restart every node with Cairn %s, one at a time, then repeat this command"
                    .formatted(status.getVersion(), Formats.programVersion()));
        }
        if (status.hasFormat()) {
            announce(status.getFsid(), status.getFormat());
        }
        FormatRaised raised;
        try {
            raised = node.order(wanted == Formats.DEFAULT ? "/upgrade" : "/upgrade?format=" + wanted, WITHIN, FormatRaised.newBuilder())
                    .build();
        } catch (SocketException | SocketTimeoutException e) {
            throw new CommandFailure("the node has not answered, so the format may have changed or not; repeat the command", e);
        }
        if (wanted != Formats.DEFAULT && raised.getFormat() < wanted) {
            throw new CommandFailure("this node runs Cairn %s, which does not know format %d; restart every node with Cairn %s first"
                    .formatted(status.getVersion(), wanted, Formats.programVersion()));
        }
        if (status.getSlotsCount() > 1 && raised.getFormatBefore() < Formats.V3) {
            progress().warn("the slots switch to TLS by themselves; the volume pauses for some seconds");
        }
        return raised;
    }

    private FormatRaised stopped() throws Exception {
        LogSetup.level(NodeConfig.LogLevel.ERROR);
        var volume = volume(where);
        if (where.isEmpty()) Relocation.settle(state().config(), this);
        var state = stateOption != null || where.isEmpty() ? state() : stateOf(VolumeFiles.label(volume, state()));
        return progress().during(() -> Format1Conversion.progress().orElse("opening the volume"),
                () -> StoppedUpgrade.run(volume, state, label -> announce(label.fsidText(), label.format())));
    }

    /// Where `cairn mount` keeps a slot of this volume.
    private StateDirectory stateOf(DeviceLabel label) {
        return label.slots().all().stream().map(slot -> new StateDirectory(environment().slotState(label.fsidText(), slot.nr())))
                .filter(StateDirectory::exists).findFirst().orElseGet(this::state);
    }
}
