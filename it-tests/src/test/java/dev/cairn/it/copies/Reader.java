package dev.cairn.it.copies;

import dev.cairn.block.CheckedRead;
import dev.cairn.block.DeviceException;
import dev.cairn.chunks.Copy;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.VolumeDevice;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;

/// The checked reads of one mount: those of its programs, and the passes that the server asks for. It notes which damage they have met.
final class Reader {
    private final History history;
    private final Mount mount;
    private final Map<Thread, List<Link.Transfer>> reads = new HashMap<>();
    /// Damage counts as met when the mount has had one exchange with the server in which to report it.
    private final List<Runnable> untold = new ArrayList<>();
    private List<Runnable> told = List.of();
    private long toldInRequestNr;
    private final Set<Integer> verifying = new HashSet<>();

    Reader(History history, Mount mount) {
        this.history = history;
        this.mount = mount;
    }

    CheckedRead.Findings read(Block block, boolean everyCopy, Predicate<int[]> check) throws DeviceException {
        var transfers = new ArrayList<Link.Transfer>();
        reads.put(Thread.currentThread(), transfers);
        try {
            boolean committed = isCommitted(block);
            var findings = mount.reader.device(block.space()).readChecked(block.read(everyCopy, check));
            if (committed && findings.accepted()) {
                transfers.forEach(transfer -> noteDamage(transfer, block));
            }
            return findings;
        } finally {
            reads.remove(Thread.currentThread());
        }
    }

    private boolean isCommitted(Block block) {
        return history.oracle.blocks().contains(block);
    }

    private void noteDamage(Link.Transfer transfer, Block block) {
        boolean late = !transfer.reply.isDone() || transfer.isLate;
        var _ = transfer.reply.whenComplete((_, failure) -> {
            if (failure == null ? !late && !block.matches(transfer.stamps) : ((DeviceException) failure).isOfMedium()) {
                history.count(late ? "late errors" : "bad copies read");
                untold.add(() -> transfer.disk().meet(transfer.firstCell, block, transfer.landedInEvent));
            }
        });
    }

    void sending(Link.Transfer transfer) {
        var earlier = reads.get(Thread.currentThread());
        // An event may begin an asynchronous write on the thread of any fiber.
        if (earlier != null && !transfer.call.operation().changes()) {
            earlier.forEach(one -> one.isLate |= !one.reply.isDone());
            earlier.add(transfer);
        }
    }

    void asking(ServerRequest request) {
        if (request.hasFollowMap() && request.getRequestNr() > toldInRequestNr) {
            toldInRequestNr = request.getRequestNr();
            told = List.copyOf(untold);
            untold.clear();
        }
    }

    void answered(ServerReply reply) {
        if (reply.hasMapFollowed() && reply.getRequestNr() == toldInRequestNr) {
            told.forEach(Runnable::run);
        }
    }

    void tick() {
        for (var device : mount.chunks.look(map -> List.copyOf(map.devices()))) {
            if (device.getVerifier().equals(mount.node.id) && !device.getOut() && verifying.add(device.getNr())) {
                history.time.spawn(mount, () -> {
                    if (history.oracle.blocks().stream().allMatch(block -> verify(device, block))) {
                        history.count("verifications");
                        mount.chunks.verified(device.getNr(), device.getVerifyVersion());
                    }
                    verifying.remove(device.getNr());
                });
            }
        }
    }

    /// Returns false when the block was skipped.
    private boolean verify(VolumeDevice device, Block block) {
        var chunk = history.oracle.map.chunkAt(block.space(), block.nr());
        try {
            if (isCommitted(block) && chunk.isOn(device.getNr()) && (device.getVerifyAll() || !chunk.leaving().isEmpty())) {
                read(block, true, found -> block.matches(found) || !isCommitted(block));
            }
        } catch (DeviceException e) {
            // An operator deletes a file whose other copy will never return.
            if (!e.isOfMedium() && chunk.copies().stream().noneMatch(this::isDestroyed)) {
                return false;
            }
        }
        return !mount.chunks.hasGoneOut(device);
    }

    private boolean isDestroyed(Copy copy) {
        return history.oracle.map.device(copy.device()) != null && history.oracle.disk(copy).destroyed;
    }
}
