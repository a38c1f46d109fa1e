package dev.cairn.it.copies;

import static dev.cairn.it.copies.Scheduler.MILLI;
import static dev.cairn.it.copies.Scheduler.SECOND;

import dev.cairn.proto.DevicesHeard;
import dev.cairn.proto.GatesWanted;
import dev.cairn.proto.ProcessEnded;
import dev.cairn.proto.ServerRequest;
import dev.cairn.quorum.server.decision.Incarnations;
import java.util.ArrayList;
import java.util.List;

/// A machine that reports its disks to the server.
abstract class Node {
    final int nr;
    final List<Disk> disks = new ArrayList<>();
    String id;
    long incarnation;
    Scheduler.Life process = new Scheduler.Life();
    private final World history;
    private int starts;
    private boolean reportIsDue;

    Node(World history, int nr) {
        this.history = history;
        this.nr = nr;
        id = "node" + nr;
        process.dead = true;
    }

    abstract void started();

    abstract void stopped();

    boolean isUp() {
        return !process.dead;
    }

    void start() {
        process = new Scheduler.Life();
        incarnation = Incarnations.of(nr + 1, ++starts);
        reportIsDue = false;
        disks.forEach(Disk::open);
        started();
        if (!history.isPair()) {
            history.time.after(history.upTo(100 * MILLI), process, this::beat);
        }
    }

    void die(boolean losesPower, long downNanos) {
        if (isUp()) {
            stop(losesPower);
            history.time.after(downNanos, history.time.always, this::start);
        }
    }

    void stop(boolean losesPower) {
        if (process.dead) {
            return;
        }
        history.say(() -> "%s %s".formatted(id, losesPower ? "loses power" : "is killed"));
        process.dead = true;
        stopped();
        disks.forEach(disk -> disk.close(losesPower));
        if (!losesPower) {
            history.toServer(nr, Server.request().setProcessEnded(ProcessEnded.newBuilder()
                    .addNodes(ProcessEnded.Node.newBuilder().setId(id).setIncarnation(incarnation))).build());
        }
    }

    /// As an operator does after a device has failed.
    void restartLater() {
        history.time.after(history.upTo(4 * SECOND), process, () -> die(false, history.upTo(SECOND)));
    }

    private void beat() {
        report();
        history.time.after(600 * MILLI, process, this::beat);
    }

    void reportSoon() {
        if (!reportIsDue) {
            reportIsDue = true;
            history.time.after(0, process, this::report);
        }
    }

    private void report() {
        reportIsDue = false;
        var heard = DevicesHeard.newBuilder();
        disks.stream().filter(disk -> !disk.destroyed).forEach(disk -> heard.addDevices(disk.heard()));
        if (heard.getDevicesCount() > 0) {
            ServerRequest request = Server.request().setRid(nr + 1).setRequestNr(starts).setDevicesHeard(heard).build();
            history.toServer(nr, request);
        }
    }

    /// @param askedInStart an answer to an earlier process must not open the gates of this one
    void heard(long askedInStart, GatesWanted wanted) {
        if (askedInStart == starts && isUp()) {
            wanted.getGatesList().forEach(gate -> history.disk(gate.getUuid()).follow(gate));
        }
    }
}
