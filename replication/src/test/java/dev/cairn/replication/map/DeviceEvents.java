package dev.cairn.replication.map;

import dev.cairn.proto.VolumeDevice;

/// Makes the records of the tables of cases, so that a case has only states that the transitions can reach.
public final class DeviceEvents {
    public static final long NOW_UNIX_SECONDS = 1_000_000;

    private DeviceEvents() {}

    /// The only device of its machine, after these events.
    public static VolumeDevice after(int nr, String events) {
        var device = VolumeDevice.newBuilder().setNr(nr).setNodeId("machine " + nr).setEndByte(1 << 30).build();
        long version = 0;
        for (var event : events.strip().split(" +", -1)) {
            version++;
            device = switch (event) {
                case "in" -> DeviceTransitions.bringIn(device, version);
                case "out" -> DeviceTransitions.putOut(device, "it is silent", version, NOW_UNIX_SECONDS);
                case "lost" -> DeviceTransitions.putOut(device, "it has long been silent", version, 0);
                case "remove" -> DeviceTransitions.remove(device, false, version);
                case "force" -> DeviceTransitions.remove(device, true, version);
                case "join" -> DeviceTransitions.replaceMachine(device, version);
                case "cancel" -> DeviceTransitions.cancelRemoval(device);
                case "suspect" -> DeviceTransitions.suspect(device);
                case "later" -> DeviceTransitions.suspectLater(device);
                case "reset" -> DeviceTransitions.resetVerification(device);
                case "pass" -> DeviceTransitions.assignPass(device, "verifier", version);
                case "good" -> DeviceTransitions.endPass(device, true);
                case "skipped" -> DeviceTransitions.endPass(device, false);
                default -> throw new IllegalArgumentException("no such event: " + event);
            };
        }
        return device;
    }
}
