package dev.cairn.node.layout;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceGate;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.Formats;
import dev.cairn.block.LabelProof;
import dev.cairn.block.LocalDevice;
import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotTable;
import dev.cairn.link.LinkService;
import dev.cairn.maintenance.repair.OverlayDevice;
import dev.cairn.maintenance.repair.VolumeRepair;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.config.ThisUser;
import dev.cairn.node.secret.SecretKeeper;
import dev.cairn.node.stopped.DiskSet;
import dev.cairn.node.stopped.RepairText;
import dev.cairn.quorum.access.MemoryServer;
import dev.cairn.quorum.access.ServerAccess;
import dev.cairn.quorum.journal.Format1Journal;
import dev.cairn.quorum.journal.JournalException;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.io.DeviceDirectory;
import dev.cairn.replication.map.ChunkMap;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The devices of a rescue mount. They are open for reading only, and overlays show the volume as a repair would leave it.
public final class RescueDevices extends NodeDevices {
    /// How [#progress] begins.
    public static final String PREPARING = "preparing the rescue mount: ";

    private static final Logger LOG = LoggerFactory.getLogger(RescueDevices.class);

    /// Of the one node of this process; null while it prepares nothing.
    private static volatile String progress;

    private final DiskSet files;
    private final DeviceLabel label;
    private final VolumeRepair.Preview repaired;
    /// Has the file data of a journal of format 1.
    private final Optional<OverlayDevice> replayed;
    private final NavigableMap<Integer, DeviceGate> gates = new TreeMap<>();

    private RescueDevices(NodeContext node, DiskSet files, DeviceLabel label, VolumeRepair.Preview repaired,
            Optional<OverlayDevice> replayed) {
        super(node, SecretKeeper.of(label, node.state));
        this.files = files;
        this.repaired = repaired;
        this.replayed = replayed;
        this.label = label;
    }

    public static Optional<String> progress() {
        return Optional.ofNullable(progress).map(step -> PREPARING + step);
    }

    /// Where a rescue mount lists the files that it does not show as they were.
    public static Path report(StateDirectory state) {
        return state.dir().resolve("rescue.txt");
    }

    static RescueDevices open(NodeContext node, NodeConfig.Rescue volume) throws IOException {
        var state = node.state;
        var files = VolumeFiles.openStopped(volume.devices(), volume.journals(), LocalDevice.Mode.READ_ONLY, LabelProof.NONE_NEEDED);
        try {
            progress = "reading the journal";
            files.requireStopped();
            ServerState recorded = files.whatIsLeft();
            if (recorded == null) {
                throw new IOException("no journal of this volume was found; name the state directory that its node had");
            }
            var devices = new HashMap<>(files.devices());
            var replayed = replayFormat1(files, volume.journals());
            replayed.ifPresent(data -> devices.put(ChunkMap.DATA_DEVICE, data));
            var repaired = repaired(recorded, devices, report(state));
            noteLostCommits(files, report(state));
            Files.write(report(state), files.lacking().map(which -> "files may be missing or give EIO: " + which).stream().toList(),
                    StandardOpenOption.APPEND);
            var label = files.label().withFormat(Math.max(files.label().format(), repaired.state().format()));
            return new RescueDevices(node, files, label, repaired, replayed);
        } catch (IOException | RuntimeException e) {
            files.close();
            throw e;
        } finally {
            progress = null;
        }
    }

    private static Optional<OverlayDevice> replayFormat1(DiskSet files, List<Path> journals) throws IOException {
        if (files.label().format() != Formats.V1) {
            return Optional.empty();
        }
        var device = files.devices().get(ChunkMap.DATA_DEVICE);
        var data = new OverlayDevice(device, device.blocks(), scratch());
        for (Path journal : journals) {
            Format1Journal.replayData(journal, files.label().fsid(), data);
        }
        return Optional.of(data);
    }

    private static void noteLostCommits(DiskSet files, Path report) throws IOException {
        try {
            if (files.label().format() > Formats.V1) {
                files.state();
            }
        } catch (IOException | JournalException e) {
            Files.writeString(report, "the mount shows an earlier state, in which any file may give EIO: " + e.getMessage() + "\n",
                    StandardOpenOption.APPEND);
        }
    }

    private static Path scratch() {
        return VolumeRepair.defaultScratch();
    }

    private static VolumeRepair.Preview repaired(ServerState recorded, Map<Integer, BlockDevice> devices,
            Path report) throws IOException {
        var options = new VolumeRepair.Options(scratch(), VolumeRepair.Tiers.IF_REACHABLE, ThisUser.uid(), ThisUser.gid(),
                false, step -> progress = step);
        try (var repair = VolumeRepair.plan(recorded, devices, options);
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
            return VolumeRepair.unrepaired(recorded, devices, scratch());
        }
    }

    @Override
    public ServerAccess connect(Map<Integer, LinkService> services) {
        return new MemoryServer(repaired.state(), node.system());
    }

    @Override
    public List<QuorumSlot> peers(SlotTable slots) {
        return List.of();
    }

    @Override
    public void requireRestartable() throws IOException {
        throw new IOException("the repairs that a rescue mount shows end with its node" + BY_UNMOUNTING);
    }

    @Override
    public void start() {
        repaired.devices().forEach((nr, device) -> {
            gates.put(nr, DeviceGate.start(node.system(), device));
            watch(label.owned() ? device.name() : DeviceLabel.Role.values()[nr].word(), gates.get(nr));
        });
    }

    /// A mount asks what the two devices of mkfs are like before it has the map.
    @Override
    public DeviceDirectory directory() {
        return device -> gates.getOrDefault(device.getNr(), gates.firstEntry().getValue());
    }

    @Override
    List<DeviceGate> gates() {
        return List.copyOf(gates.values());
    }

    @Override
    public DeviceLabel label() {
        return label;
    }

    @Override
    public void close() {
        repaired.close();
        replayed.ifPresent(OverlayDevice::close);
        files.close();
    }
}
