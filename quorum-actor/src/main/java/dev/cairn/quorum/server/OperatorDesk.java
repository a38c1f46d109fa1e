package dev.cairn.quorum.server;

import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import java.util.function.LongSupplier;

/// Carries out what operators ask about devices and copies.
final class OperatorDesk {
    private final MapDesk maps;
    private final LongSupplier unixSeconds;

    OperatorDesk(MapDesk maps, LongSupplier unixSeconds) {
        this.maps = maps;
        this.unixSeconds = unixSeconds;
    }

    void manage(DecisionDraft draft, ServerRequest request, ManageCopies order) {
        var map = maps.map();
        var change = ChunkMapDelta.newBuilder();
        if (order.getAddCount() > 0 && !map.hasOwnedDevices()) {
            draft.invalid(request, "the volume is no cluster");
            return;
        }
        for (var device : order.getAddList()) {
            if (map.devices().stream().noneMatch(known -> known.getUuid().equals(device.getUuid()))) {
                change.addDevices(device.toBuilder().setNr(map.nextDeviceNr() + change.getDevicesCount()).setOut(true).clearRemoving()
                        .setWhyOut("it has just been added").setOutSinceUnixSeconds(unixSeconds.getAsLong())
                        .setSinceVersion(maps.nextVersion()));
            }
        }
        if (change.getDevicesCount() > 0 && !order.getDryRun()) {
            maps.change(draft, change);
        }
        var report = CopiesReport.newBuilder().setPolicy(map.policy());
        map.devices().forEach(device -> report.addDevicesBuilder().setDevice(device));
        if (order.getWantsMap()) {
            report.setMap(map.toMessage());
        }
        draft.reply(request, ServerReply.newBuilder().setCopiesReport(report));
    }
}
