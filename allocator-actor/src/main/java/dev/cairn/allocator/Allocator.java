package dev.cairn.allocator;

import dev.cairn.block.CallingThread;
import dev.cairn.block.DeviceGate;
import dev.cairn.block.DeviceUser;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Behaviors;

/// The allocator actor of one mount: hands its messages to an [AllocatorCore], and delivers what that decides. It shares the
/// coordinator's dispatcher ([CallingThread]), so a commit wakes no thread for it. Nothing here may block.
public final class Allocator {
    private Allocator() {}

    /// @param broken is told when the account of blocks contradicts itself; the mount has to fail then
    public static Behavior<AllocatorEvent> create(DeviceGate data, DeviceUser mount, Consumer<AllocatorEffect.ToCoordinator> coordinator,
                                                  Consumer<RuntimeException> broken) {
        var core = new AllocatorCore();
        return Behaviors.receive((context, event) -> {
            var self = context.getSelf();
            try {
                for (var effect : core.on(event, System.nanoTime())) {
                    switch (effect) {
                        case AllocatorEffect.ToCoordinator message -> coordinator.accept(message);
                        case AllocatorEffect.Discard(var blocks) ->
                                data.discard(mount, blocks, () -> CallingThread.tell(self, new AllocatorEvent.Discarded(blocks)));
                        case AllocatorEffect.ForgoDiscard _ -> data.forgoDiscard(mount);
                        case AllocatorEffect.DeferDiscards _ -> data.fsynced();
                        case AllocatorEffect.EndDiscards(var then) -> data.endDiscards(mount, then);
                    }
                }
            } catch (RuntimeException e) {
                broken.accept(e);
            }
            return Behaviors.same();
        });
    }
}
