package dev.cairn.block;

import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.apache.pekko.actor.typed.Props;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The one way to a device that is in use. What stands between a mount and the medium is put together here:
///
///     MountDevice ... notes each call of the mount, and refuses it once the mount is fenced
///     BlockDevice ... the device itself: a LocalDevice, or a RemoteDevice that sends to the node that has it
///
/// Calls run on the mount's own threads. [BlockStorage] is the device's actor, for everything that takes its time.
public final class DeviceGate {
    private static final Logger LOG = LoggerFactory.getLogger(DeviceGate.class);

    private final String name;
    private final Function<DeviceUser, BlockDevice> devices;
    private final Map<DeviceUser, BlockDevice> opened = new ConcurrentHashMap<>();
    private final DeviceCalls calls;
    private final DiscardPace pace = new DiscardPace();
    private final ActorRef<BlockStorage.Command> storage;

    private DeviceGate(ActorSystem<?> system, String name, int blockBytes, Function<DeviceUser, BlockDevice> devices) {
        this.name = name;
        this.devices = devices;
        var started = new CompletableFuture<ActorRef<BlockStorage.Command>>();
        calls = new DeviceCalls(name, blockBytes, () -> started.join().tell(BlockStorage.Signal.FENCED_HAS_LEFT));
        storage = system.systemActorOf(BlockStorage.create(this, system.dispatchers().lookup(DispatcherSelector.blocking())),
                "storage-" + UUID.randomUUID(), Props.empty());
        started.complete(storage);
    }

    /// Starts the device's actor in that system.
    ///
    /// @param device stays the caller's, who closes it when the system has ended
    public static DeviceGate start(ActorSystem<?> system, BlockDevice device) {
        return start(system, device.name(), device.blockBytes(), _ -> device);
    }

    /// The same for a device that is another one for each mount, since its other end has to know who calls.
    public static DeviceGate start(ActorSystem<?> system, String name, int blockBytes, Function<DeviceUser, BlockDevice> devices) {
        return new DeviceGate(system, name, blockBytes, devices);
    }

    /// The device for one mount. It needs no closing.
    public BlockDevice open(DeviceUser caller) {
        return opened.computeIfAbsent(caller, _ -> new MountDevice(devices.apply(caller), caller, calls));
    }

    /// The same, for calls that can also be fenced apart from the mount's others: [#fence] takes `session` in place of a rid.
    public BlockDevice open(DeviceUser caller, long session) {
        return new MountDevice(open(caller), new DeviceUser(session, 0), calls);
    }

    /// Refuses the mount's I/O of this and earlier epochs from now on, its discards included. Done when all that had begun
    /// before has ended, however long it takes; meanwhile the log names what it waits for.
    public CompletionStage<Void> fence(long rid, long epoch) {
        // The server asks again each second while it cannot be sure of other nodes.
        if (calls.fence(rid, epoch)) LOG.info("{}: mount {} is fenced", name, "%016x".formatted(rid));
        var holds = new CompletableFuture<Void>();
        storage.tell(new BlockStorage.Fence(rid, epoch, () -> holds.complete(null)));
        return holds;
    }

    /// Gives freed blocks back to the device, when there is time. They may be written only after `then`, which comes also when
    /// the device refused or the blocks were needed: a discard is a hint.
    public void discard(DeviceUser caller, List<Extent> freed, Runnable then) {
        storage.tell(new BlockStorage.Discard(caller, freed, then));
    }

    /// The mount waits for blocks that are to be discarded: those that it gave away last come back at once, undone. If they are
    /// being discarded already, that ends as soon as the device can.
    public void forgoDiscard(DeviceUser caller) {
        storage.tell(new BlockStorage.ForgoDiscard(caller));
    }

    /// No discard of the mount goes on after `then`. For a mount whose blocks go into other hands next, which might write them
    /// before a late discard wipes them.
    public void endDiscards(DeviceUser caller, Runnable then) {
        storage.tell(new BlockStorage.EndDiscards(caller, then));
    }

    /// Somebody has waited for something to become durable: discards keep out of the way.
    public void fsynced() {
        pace.fsynced();
    }

    public DeviceHealth health() {
        return calls.health();
    }

    /// Of the device, for messages.
    public String name() {
        return name;
    }

    DiscardPace discardPace() {
        return pace;
    }

    DeviceCalls calls() {
        return calls;
    }
}
