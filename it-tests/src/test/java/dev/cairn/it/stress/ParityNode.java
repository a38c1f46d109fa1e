package dev.cairn.it.stress;

import java.io.IOException;

/// One machine with 4+2 on six disks.
final class ParityNode extends OwnedNodes {
    ParityNode() throws IOException {}

    @Override
    boolean isCluster() {
        return false;
    }

    @Override
    void makeVolume() throws IOException {
        var machine = newMachine();
        machine.foundWithParity(DISK_BYTES / 4);
        machines.add(machine);
    }
}
