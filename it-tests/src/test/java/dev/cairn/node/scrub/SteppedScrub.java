package dev.cairn.node.scrub;

import dev.cairn.block.DeviceException;
import dev.cairn.proto.Damage;
import dev.cairn.proto.ScrubProgress;
import dev.cairn.transaction.client.MountClient;
import java.util.ArrayList;
import java.util.List;

/// A pass of the scrub that a test runs one step at a time.
public final class SteppedScrub {
    public final List<Damage> found = new ArrayList<>();
    private final Pass pass;

    public SteppedScrub(MountClient client) {
        var mount = new ScrubView(client, () -> false);
        pass = new Pass(mount, new Repair(mount), ScrubProgress.getDefaultInstance(), found::add);
    }

    /// False when the pass is complete.
    public boolean step() throws DeviceException {
        return pass.step();
    }

    public ScrubProgress progress() {
        return pass.progress();
    }
}
