package dev.cairn.node.scrub;

import static java.nio.charset.StandardCharsets.UTF_8;

import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.FileData;
import dev.cairn.filesystem.data.Scrubbing;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.node.text.ConfigText;
import dev.cairn.node.tier.CopyReader;
import dev.cairn.node.tier.TierCopy;
import dev.cairn.proto.Damage;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.mount.Operation.Hold;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/// Confirms that a block of a file is damaged, and replaces it from a tier. The damaged block stays until verified bytes are in hand.
final class Repair {
    private static final int BLOCK = Sizes.BLOCK_BYTES;
    private static final int POLICY_BYTES_MAX = 1 << 20;

    private final BlockingMount mount;
    private final CopyReader copies = new CopyReader();
    private final MemorySegment block = Arena.ofAuto().allocate(BLOCK, BLOCK);
    private final DataPlan plan = new DataPlan();

    Repair(BlockingMount mount) {
        this.mount = mount;
    }

    /// Empty when the block is sound, or no longer on the device.
    Optional<Damage> examine(int snapshot, long ino, long offset) {
        try {
            var view = mount.in(snapshot);
            var inode = view.get(tx -> Scrubbing.planNext(tx, ino, offset, BLOCK, plan));
            var what = mount.read(plan, block);
            if (plan.offset() != offset) return Optional.empty();
            if (what == null) {
                // Readers get the page cache's copy, which may be the damaged one.
                inode = view.get(tx -> {
                    var now = Attributes.get(tx, ino);
                    FileData.planRead(tx, ino, offset, BLOCK, plan);
                    return now;
                });
                what = mount.read(plan, block);
            }
            if (what == null || view.isDeleted()) return Optional.empty();
            var damage = Damage.newBuilder().setIno(ino).setOffset(offset).setDataVersion(inode.dataVersion).setWhat(what);
            damage.setSnapshot(snapshot).setPath(view.path(ino));
            if (snapshot == 0) repair(inode, damage);
            else damage.setNotRepairedBecause("a snapshot cannot be changed");
            return Optional.of(damage.build());
        } catch (Errno.Failure e) {
            if (e.errno() != Errno.ESTALE && e.errno() != Errno.ENODATA) throw e;
            return Optional.empty();
        }
    }

    /// Drops what was fetched from tiers, and their errors.
    void forgetCopies() {
        copies.clear();
    }

    private void repair(Inode inode, Damage.Builder damage) {
        var reasons = new ArrayList<String>();
        for (var note : mount.get(tx -> Scrubbing.copies(tx, inode))) {
            var tier = new String(note.name(), UTF_8).substring(TierCopy.attribute("").length());
            try {
                copies.read(policy(tier), new String(note.value(), UTF_8), plan.offset(), block.fill((byte) 0).asSlice(0, plan.bytes()));
                if (Scrubbing.contradicts(plan, block)) throw new IOException("its copy does not match the block's checksum");
                if (!mount.rewrite(plan, block, 1)) throw new IOException("the file has changed, or the volume is full or read-only");
                damage.setRepairedFrom(tier);
                return;
            } catch (IOException e) {
                reasons.add("tier " + tier + ": " + e.getMessage());
            }
        }
        damage.setNotRepairedBecause(reasons.isEmpty() ? "no tier has this version of the file" : String.join("; ", reasons));
    }

    private String policy(String tier) throws IOException {
        var read = new DataPlan();
        try (var arena = Arena.ofConfined()) {
            var text = arena.allocate(POLICY_BYTES_MAX, BLOCK);
            mount.run(Hold.READ, tx -> {
                long ino = Inode.ROOT_INO;
                for (var name : List.of(".cairn", "tiers", tier, "policy.conf")) {
                    ino = Namespace.lookup(tx, ino, name.getBytes(UTF_8)).ino;
                }
                FileData.planRead(tx, ino, 0, POLICY_BYTES_MAX, read);
            });
            var damage = mount.read(read, text);
            if (damage != null) throw new IOException("cannot read its policy: " + damage);
            return ConfigText.decode(text.asSlice(0, read.bytes()).toArray(ValueLayout.JAVA_BYTE));
        } catch (Errno.Failure e) {
            throw new IOException("cannot read its policy (" + e.errno() + ")", e);
        }
    }
}
