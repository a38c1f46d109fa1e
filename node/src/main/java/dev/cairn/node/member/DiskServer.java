package dev.cairn.node.member;

import com.google.protobuf.ByteString;
import com.typesafe.config.ConfigFactory;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceGate;
import dev.cairn.block.ForwardingDevice;
import dev.cairn.link.DeviceService;
import dev.cairn.link.LinkServer;
import dev.cairn.maintenance.scrub.Scrubber;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.quorum.slots.QuorumNode;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.ActorSystem;

/// Serves the disks of a stopped machine to [ClusterDisks] on another one. It listens at the node's first port, where no link of a running
/// node arrives, so only a program that knows the cluster to be stopped gets to the disks.
public final class DiskServer implements AutoCloseable {
    private final MemberFile file;
    private final ClusterDisks disks;
    private final Consumer<String> say;
    private final ActorSystem<?> system = QuorumNode.startMounts(ConfigFactory.empty());
    private Optional<LinkServer> server = Optional.empty();
    private boolean written;

    private DiskServer(StateDirectory state, ClusterDisks disks, Consumer<String> say) {
        file = new MemberFile(state);
        this.disks = disks;
        this.say = say;
    }

    public static DiskServer start(StateDirectory state, Consumer<String> say) throws IOException {
        var started = new DiskServer(state, ClusterDisks.openToServe(state), say);
        try {
            started.listen();
            return started;
        } catch (IOException | RuntimeException e) {
            started.close();
            throw e;
        }
    }

    private void listen() throws IOException {
        disks.warnings().forEach(say);
        disks.publishSlotsJournal();
        var gates = new HashMap<ByteString, DeviceGate>();
        disks.localDevices().forEach((uuid, disk) -> gates.put(uuid, DeviceGate.start(system, new ForwardingDevice(disk) {
            @Override
            public void write(long byteOffset, MemorySegment from) throws DeviceException {
                giveUpSlot();
                super.write(byteOffset, from);
            }

            @Override
            public void flush() throws DeviceException {
                giveUpSlot();
                super.flush();
            }
        })));
        var member = file.read();
        server = Optional.of(LinkServer.start(disks.links(Map.of(DeviceService.NUMBER, DeviceService.ofStopped(gates::get))),
                new InetSocketAddress(member.getAddress(), member.getPort())));
    }

    /// Otherwise this slot and another one could go on with the state from before the repair, whose free blocks are in use now.
    private synchronized void giveUpSlot() throws DeviceException {
        if (written) {
            return;
        }
        try {
            new HistoryFile(file.state()).change(known -> known.setSlotGivenUp(true));
            file.write(file.read().toBuilder().clearSlot().clearSlotSince());
            if (Files.exists(file.state().scrubReport())) {
                Scrubber.forgetMetadataDamage(file.state().scrubReport());
            }
        } catch (IOException e) {
            throw new DeviceException("this machine cannot give up its slot for the repair: " + e.getMessage(), e);
        }
        written = true;
        say.accept("a repair writes to the disks; afterwards this machine joins again, with a token from the machine that repairs");
    }

    public String address() throws IOException {
        return MemberFile.address(file.read()).hostAndPort();
    }

    @Override
    public void close() {
        server.ifPresent(LinkServer::close);
        system.terminate();
        disks.close();
    }
}
