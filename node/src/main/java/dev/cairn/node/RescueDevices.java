package dev.cairn.node;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceGate;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.Formats;
import dev.cairn.block.LabelProof;
import dev.cairn.block.LocalDevice;
import dev.cairn.block.VolumeDevices;
import dev.cairn.node.repair.OverlayDevice;
import dev.cairn.node.repair.RepairText;
import dev.cairn.node.repair.VolumeRepair;
import dev.cairn.quorum.journal.Format1Journal;
import dev.cairn.quorum.journal.JournalException;
import dev.cairn.quorum.server.RecordedState;
import dev.cairn.quorum.state.ServerState;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Optional;
import org.apache.pekko.actor.typed.ActorSystem;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The devices of a rescue mount. They are open for reading only, and overlays show the volume as a repair would leave it.
public final class RescueDevices extends PairDevices {
    /// How [#progress] begins.
    public static final String PREPARING = "preparing the rescue mount: ";

    private static final Logger LOG = LoggerFactory.getLogger(RescueDevices.class);

    /// Of the one node of this process; null while it prepares nothing.
    private static volatile String progress;

    private final VolumeDevices files;
    private final DeviceLabel label;
    private final VolumeRepair.Preview repaired;
    private final OverlayDevice data;

    private RescueDevices(VolumeDevices files, VolumeRepair.Preview repaired, OverlayDevice data) {
        this.files = files;
        this.repaired = repaired;
        this.data = data;
        label = files.label().withFormat(Math.max(files.label().format(), repaired.state().format()));
    }

    static Optional<String> progress() {
        return Optional.ofNullable(progress).map(step -> PREPARING + step);
    }

    /// Where a rescue mount lists the files that it does not show as they were.
    public static Path report(StateDirectory state) {
        return state.dir().resolve("rescue.txt");
    }

    static RescueDevices open(NodeConfig.Rescue volume, StateDirectory state) throws IOException {
        var files = VolumeDevices.open(volume.devices().meta(), volume.devices().data(), LocalDevice.Mode.READ_ONLY,
                LabelProof.NONE_NEEDED);
        try {
            progress = "reading the journal";
            StoppedVolume.requireStopped(files.label(), volume.journals());
            ServerState recorded = RecordedState.readWhatIsLeft(files.label(), files.metadata(), files.data(), volume.journals());
            if (recorded == null) {
                throw new IOException("no journal of this volume was found; name the state directory that its node had");
            }
            StoppedVolume.requirePair(recorded);
            var data = new OverlayDevice(files.data(), files.data().blocks(), scratch());
            for (Path journal : files.label().format() == Formats.V1 ? volume.journals() : List.<Path>of()) {
                Format1Journal.replayData(journal, files.label().fsid(), data);
            }
            var repaired = repaired(recorded, files.metadata(), data, report(state));
            noteLostCommits(files, volume.journals(), report(state));
            return new RescueDevices(files, repaired, data);
        } catch (IOException | RuntimeException e) {
            files.close();
            throw e;
        } finally {
            progress = null;
        }
    }

    private static void noteLostCommits(VolumeDevices files, List<Path> journals, Path report) throws IOException {
        try {
            if (files.label().format() > Formats.V1) {
                RecordedState.read(files.label(), files.metadata(), files.data(), journals);
            }
        } catch (IOException | JournalException e) {
            Files.writeString(report, "the mount shows an earlier state, in which any file may give EIO: " + e.getMessage() + "\n",
                    StandardOpenOption.APPEND);
        }
    }

    private static Path scratch() {
        return VolumeRepair.defaultScratch();
    }

    private static VolumeRepair.Preview repaired(ServerState recorded, BlockDevice metadata, BlockDevice data,
            Path report) throws IOException {
        var options = new VolumeRepair.Options(scratch(), VolumeRepair.Tiers.IF_REACHABLE, ThisUser.uid(), ThisUser.gid(),
                false, step -> progress = step);
        try (var repair = VolumeRepair.plan(recorded, metadata, data, options);
                var out = new PrintWriter(Files.newBufferedWriter(report))) {
            RepairText.print(repair, out::println);
            if (out.checkError()) {
                throw new IOException(report + " cannot be written");
            }
            return repair.preview();
        } catch (IOException | RuntimeException e) {
            // Copying out must not depend on a repair that understands the damage.
            String what = "the rescue mount shows only what is undamaged, because "
                    + (e instanceof IOException ? e.getMessage() : "planning a repair has failed: " + e);
            LOG.warn(what, e);
            Files.writeString(report, what + "\n");
            return VolumeRepair.unrepaired(recorded, metadata, scratch());
        }
    }

    ServerState state() {
        return repaired.state();
    }

    @Override
    DeviceGate gate(ActorSystem<?> system, DeviceLabel.Role role) {
        return DeviceGate.start(system, role == DeviceLabel.Role.METADATA ? repaired.metadata() : data);
    }

    @Override
    DeviceLabel label() {
        return label;
    }

    @Override
    public void close() {
        repaired.metadata().close();
        data.close();
        files.close();
    }
}
