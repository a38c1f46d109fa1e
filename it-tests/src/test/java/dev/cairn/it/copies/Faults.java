package dev.cairn.it.copies;

import static dev.cairn.it.copies.History.NODES;
import static dev.cairn.it.copies.History.SERVER;
import static dev.cairn.it.copies.Scheduler.MILLI;
import static dev.cairn.it.copies.Scheduler.SECOND;

import dev.cairn.it.copies.History.Flavour;
import dev.cairn.proto.DevicesHeard;
import dev.cairn.proto.ManageCopies;
import dev.cairn.quorum.server.decision.Incarnations;
import dev.cairn.replication.io.Route.Target;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.Code;
import dev.cairn.replication.map.Copy;
import java.util.List;
import java.util.Set;
import java.util.function.IntConsumer;

/// What goes wrong in a [History], and what its operator does.
final class Faults {
    private static final int EXTRA_DISKS_MAX = 3;
    private static final int SET_COPIES = 5;

    /// Faults that come together at the worst moment, as chance alone would seldom have it.
    enum Race {
        /// Calls are held up, and their device goes out and comes in.
        ABANDONED_CALL,
        /// A mount begins anew while a call of it is held up.
        DYING_WRITER,
        /// Copies are added and dropped while writes hang.
        MOVE_UNDER_WRITES,
        /// A scrub reports the only copy that an open append has reached.
        DAMAGED_APPEND,
        /// Copies are added and dropped after some have rotted.
        MOVE_OF_ROT,
        /// The data gets another form after failed appends have left its replicas unequal.
        CONVERSION
    }

    private final History history;
    private int writersToEnd;
    private int appendsToDamage;

    Faults(History history) {
        this.history = history;
    }

    private int choice(int count) {
        return history.random.nextInt(count);
    }

    private <T> T any(List<T> things) {
        return history.any(things);
    }

    /// Mostly longer than the server waits for a silent node, and sometimes longer than a lease.
    private long end() {
        return history.time.nowNanos() + history.upTo(choice(4) == 0 ? 11 * SECOND : 4 * SECOND);
    }

    void happen() {
        if (history.flavour == Flavour.OUTAGE) {
            outage();
            return;
        }
        if (history.omission.showsInOrdeals()) {
            return;
        }
        if (history.flavour == Flavour.HARSH) {
            any(history.disks).takeImage();
        }
        if (history.playsParity() && (!history.oracle.map.hasParity() || choice(4) == 0)) {
            beginConversion();
        }
        for (int left = 4 + choice(8); left > 0; left--) {
            history.time.sleep(history.upTo(2 * SECOND));
            if (history.isPair()) {
                atPair();
            } else if (history.omission.race != null || choice(8) == 0) {
                race(history.omission.race != null ? history.omission.race : any(List.of(Race.values())), any(history.disks));
            } else if (history.playsParity() && choice(6) == 0) {
                race(Race.CONVERSION, any(history.disks));
            } else if (history.ages && choice(3) > 0) {
                age(any(history.disks));
            } else if (history.flavour == Flavour.HARSH && choice(2) == 0) {
                harsh(any(history.disks));
            } else {
                gentle(any(history.disks));
            }
        }
        history.time.sleep(history.upTo(2 * SECOND));
        if (history.ages && history.omits(Omission.NONE) && choice(2) == 0) {
            revertOne();
            history.disks.stream().filter(one -> !one.isReverted()).findFirst().ifPresent(this::loseDevice);
        } else if (history.flavour == Flavour.HARSH && choice(4) == 0) {
            loseDevice(any(history.disks));
        }
    }

    /// A conversion waits while a device is out, so few would begin under faults.
    private void beginConversion() {
        history.time.sleep(3 * SECOND);
        history.oracle.archived = Set.copyOf(history.oracle.blocks());
        var disk = any(history.disks);
        if (history.ages) {
            spoil(disk, disk::rot);
        }
        race(Race.CONVERSION, any(history.disks));
        for (int left = 20; left > 0 && history.oracle.map.chunksWithLeavingCopies().stream().noneMatch(Chunk::hasFragments); left--) {
            history.time.sleep(SECOND / 2);
        }
    }

    private void race(Race race, Disk disk) {
        switch (race) {
            case ABANDONED_CALL -> {
                disk.callsToHold = 2;
                disk.callsToHang = 2;
                cutFromServer(disk.node.nr, history.time.nowNanos() + 3 * SECOND);
            }
            case DYING_WRITER -> {
                disk.callsToHold = 1;
                writersToEnd = 1;
            }
            case MOVE_UNDER_WRITES -> {
                history.disks.forEach(one -> one.callsToHang = choice(2));
                operate(disk, choice(2) == 0 ? SET_COPIES : choice(SET_COPIES));
            }
            case MOVE_OF_ROT -> {
                if (history.ages) {
                    spoil(disk, disk::rot);
                    operate(any(history.disks), choice(2) == 0 ? SET_COPIES : choice(SET_COPIES));
                }
            }
            case CONVERSION -> {
                (history.playsParity() ? history.disks : List.of(disk)).forEach(this::leaveTails);
                operate(disk, SET_COPIES);
            }
            case DAMAGED_APPEND -> {
                if (history.flavour == Flavour.HARSH) {
                    disk.writesToFail = 3;
                    appendsToDamage = 1;
                }
            }
        }
    }

    /// What the appends of a dying mount leave when they reach only this disk.
    private void leaveTails(Disk disk) {
        for (var block : history.oracle.files.stream().flatMap(List::stream).toList()) {
            for (var copy : history.oracle.fragments.counted(block)) {
                int cell = Oracle.cell(copy, block.nr() + 1) - 1;
                if (!copy.isFragment() && disk.equals(history.oracle.disk(copy)) && disk.erased == null && disk.cached[cell] == 0) {
                    disk.cached[cell] = history.oracle.newStamp(0);
                    disk.durable[cell] = disk.cached[cell];
                }
            }
        }
    }

    void callIsHeld(Mount mount) {
        if (writersToEnd-- > 0) {
            history.time.after(history.latency(), mount, mount::mountAgain);
        }
    }

    void appended(Mount mount, Block block) {
        var route = appendsToDamage > 0 ? mount.chunks.route(block.space(), block.extent()) : null;
        if (route != null && !route.complete() && Fragments.lossesToDestroy(route.targets().stream().map(Target::copy).toList()) == 1) {
            appendsToDamage--;
            mount.chunks.foundDamaged(route.targets().getFirst().copy(), block.extent());
        }
    }

    void calm() {
        appendsToDamage = 0;
        history.disks.forEach(Disk::calm);
    }

    private void outage() {
        history.time.sleep(2 * SECOND);
        history.await("the first placement does not end", history::isRepaired);
        history.copiedBytes = 0;
        long until = history.time.nowNanos() + 3 * SECOND + history.upTo(3 * SECOND);
        history.isolate(history.nodes.getLast().nr, until);
        history.time.sleep(until - history.time.nowNanos());
    }

    /// The source, the target or the server of some jobs fails.
    void duringJob(Copy target) {
        if (history.flavour == Flavour.OUTAGE || history.isPair() || choice(8) != 0) {
            return;
        }
        var device = history.oracle.map.device(target.device());
        var disk = device != null && choice(2) == 0 ? history.disk(device.getUuid()) : any(history.disks);
        history.time.after(history.upTo(300 * MILLI), history.time.always, () -> {
            if (choice(3) == 0) {
                history.endServer();
            } else if (history.flavour == Flavour.GENTLE) {
                history.isolate(disk.node.nr, end());
            } else if (!restoreImage(disk)) {
                disk.node.die(true, history.upTo(3 * SECOND));
            }
        });
    }

    /// The node's mount goes on writing, and is given up if others need it.
    private void cutFromServer(int node, long until) {
        history.cut(node, SERVER, until);
        history.cut(SERVER, node, until);
    }

    private void gentle(Disk disk) {
        int node = choice(NODES);
        switch (choice(16)) {
            case 0 -> history.endServer();
            case 1 -> history.server.diesInBatch = true;
            case 2, 3 -> history.isolate(disk.node.nr, end());
            case 4 -> history.cut(choice(NODES + 1), choice(NODES + 1), end());
            case 5, 6 -> cutFromServer(node, choice(2) == 0 ? end() : history.time.nowNanos() + 9 * SECOND);
            case 7 -> history.lossyUntil[node] = end();
            case 8 -> disk.stallsUntil = end();
            case 9 -> disk.callsToHang = 1;
            case 10 -> disk.callsToHold = 1 + choice(2);
            case 11 -> disk.linksToBreak = 1 + choice(2);
            case 12 -> disk.slowReadNanos = history.upTo(2 * SECOND);
            default -> operate(disk, choice(SET_COPIES + 1));
        }
    }

    private void harsh(Disk disk) {
        switch (choice(11)) {
            case 0, 1 -> disk.node.die(true, history.upTo(choice(2) == 0 ? 300 * MILLI : 5 * SECOND));
            case 2 -> any(history.nodes).die(false, history.upTo(3 * SECOND));
            case 3, 4, 5 -> disk.writesToFail = 1 + choice(4);
            case 6 -> disk.failsFlush = true;
            case 7 -> {
                if (!restoreImage(disk)) {
                    disk.takeImage();
                }
            }
            case 8, 9 -> damage();
            default -> loseAllPower();
        }
    }

    private void age(Disk disk) {
        history.time.sleep(history.upTo(3 * SECOND));
        switch (choice(7)) {
            case 0 -> spoil(disk, disk::rot);
            case 1, 2 -> {
                disk.errorNanos = any(List.of(0L, 7 * SECOND, 7 * SECOND, 30 * SECOND));
                spoil(disk, disk::failSector);
                history.mounts().stream().filter(mount -> mount.programs.hasStarted() && choice(2) == 0)
                        .forEach(mount -> mount.programs.readEverything(() -> {}));
            }
            case 3 -> disk.writesToLose = 1 + choice(3);
            case 4 -> revertOne();
            case 5 -> bootClone(disk);
            default -> race(Race.MOVE_OF_ROT, disk);
        }
    }

    private void revertOne() {
        history.disks.stream().filter(one -> one.hasOldImage() && one.node.isUp() && one.erased == null).limit(1).forEach(Disk::revert);
    }

    /// Harms the first cell of half of the committed blocks on the disk.
    private void spoil(Disk disk, IntConsumer harm) {
        for (var block : history.oracle.blocks()) {
            for (var copy : history.oracle.map.chunkAt(block.space(), block.nr()).copies()) {
                if (disk.equals(history.oracle.disk(copy)) && choice(2) == 0) {
                    history.say(() -> "%s is spoilt in cell %d of %s".formatted(block, Oracle.cell(copy, block.nr()), disk));
                    harm.accept(Oracle.cell(copy, block.nr()));
                }
            }
        }
    }

    /// An old copy of the disk's machine starts beside it.
    private void bootClone(Disk disk) {
        var device = history.oracle.device(disk);
        if (device != null && !device.getOut() && !history.server.dead) {
            history.count("clones");
            var clone = disk.describe().setNodeIncarnation(Incarnations.of(NODES + 1, 1)).setOpening(-1).setGeneration(1);
            history.server.heard(Server.request().setRid(disk.node.nr + 1)
                    .setDevicesHeard(DevicesHeard.newBuilder().addDevices(DevicesHeard.Device.newBuilder().setDevice(clone))).build());
            if (!device.equals(history.oracle.device(disk))) {
                throw new Violation(Violation.Kind.FEWER_COPIES, "a clone has changed " + disk);
            }
        }
    }

    private void atPair() {
        var disk = any(history.disks);
        switch (choice(10)) {
            case 0 -> history.endServer();
            case 1 -> history.nodes.get(1 + choice(NODES - 1)).die(false, history.upTo(3 * SECOND));
            case 2 -> cutFromServer(choice(NODES), end());
            case 3 -> disk.callsToHang = 1;
            case 4, 5 -> damage();
            case 6 -> loseAllPower();
            default -> disk.writesToFail = 1 + choice(3);
        }
    }

    /// A sector of a committed block goes bad. A reader finds that, or a scrub.
    private void damage() {
        var blocks = history.oracle.blocks();
        if (blocks.isEmpty() || history.mounts().isEmpty()) {
            return;
        }
        var block = choice(2) == 0 ? blocks.getLast() : any(blocks);
        var copy = any(history.oracle.map.chunkAt(block.space(), block.nr()).copies());
        history.say(() -> "%s is damaged on device %d".formatted(block, copy.device()));
        history.oracle.disk(copy).failSector(Oracle.cell(copy, block.nr()));
        if (choice(2) == 0) {
            any(history.mounts()).chunks.foundDamaged(copy, block.extent());
        }
    }

    private boolean restoreImage(Disk disk) {
        if (!disk.hasOldImage() || !disk.node.isUp() || history.disks.stream().anyMatch(one -> one.erased != null || one.destroyed)) {
            return false;
        }
        disk.node.die(true, history.upTo(choice(2) == 0 ? 100 * MILLI : 2 * SECOND));
        history.say(() -> disk + " is replaced by an old image");
        disk.restoreImage();
        return true;
    }

    private void loseAllPower() {
        history.count("losses of all power");
        history.endServer();
        history.nodes.forEach(node -> node.die(true, history.upTo(2 * SECOND)));
    }

    /// Everything loses power, and one device never returns. That must cost nothing if the map has all its blocks elsewhere.
    private void loseDevice(Disk disk) {
        var device = history.oracle.device(disk);
        if (device != null && history.oracle.isDispensable(device.getNr())
                && history.disks.stream().allMatch(one -> one.erased == null)) {
            history.say(() -> disk + " is destroyed");
            history.count("lost devices");
            history.forgetRepeats();
            loseAllPower();
            disk.destroyed = true;
            history.await("a reverted disk is not noticed", () -> history.disks.stream().noneMatch(Disk::isReverted));
            if (!history.oracle.isDispensable(device.getNr())) {
                giveUp(disk);
            }
        }
    }

    /// The dead disk's partner has turned out to be an old image. The operator does what `status` advises, and gets all that it has.
    private void giveUp(Disk dead) {
        history.count("dead partners of reverted disks");
        var oracle = history.oracle;
        var intact = oracle.blocks().stream().filter(oracle::isIntactOnAllLiving).toList();
        calm();
        history.await("a forced removal does not end the wait", () -> {
            var device = oracle.device(dead);
            if (device != null && device.getOut() && !device.getAbandoned()) {
                history.order(ManageCopies.newBuilder().addRemove(device.getNr()).setForce(true));
            }
            return device == null || oracle.isDispensable(device.getNr());
        });
        for (var block : intact) {
            if (oracle.blocks().contains(block) && oracle.soundCopies(block).isEmpty()) {
                throw new Violation(Violation.Kind.GOOD_COPY_DROPPED, block + " was in the image, and cannot be read");
            }
        }
    }

    /// @param what 0 to 2 replace the disk, 3 adds one, and 4 removes it
    private void operate(Disk disk, int what) {
        var order = ManageCopies.newBuilder();
        var device = history.oracle.device(disk);
        if (what < 4 && history.disks.size() < (history.playsParity() ? history.code.width() : 2) + EXTRA_DISKS_MAX) {
            var added = history.newDisk(what < 2 ? disk.node : any(history.nodes), history.diskBytes());
            if (added.node.isUp()) {
                added.open();
            }
            order.addAdd(added.describe());
        }
        if (device != null && what != 3 && what != SET_COPIES) {
            order.addRemove(device.getNr());
        }
        if (what == SET_COPIES) {
            order.setPolicy(nextForm().applyTo(history.oracle.map.policy().toBuilder()));
        }
        history.order(order);
    }

    /// The disks may be too few for it.
    private Code nextForm() {
        if (history.playsParity() && history.oracle.map.policy().getDataK() == 0) {
            return history.code;
        }
        return history.playsParity() && choice(2) == 0 ? any(Fragments.CODES) : Code.replicas(1 + choice(3));
    }
}
