package dev.cairn.tier.verify;

import dev.cairn.filesystem.ScrubNote;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.proto.FileAudit;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierFile;

/// Says when each copy of a file was last found sound, from the notes that scrubs and verifications have left in the file.
public final class Audit {
    private Audit() {}

    public static FileAudit.Builder of(TierFile file) {
        var scrubbed = ScrubNote.of(file.notes().get(ScrubNote.NAME), file.version());
        var audit = FileAudit.newBuilder().setDataVersion(file.version()).setOnlineBytes(file.onlineBlocks() * Sizes.BLOCK_BYTES)
                .setScrubbedSoundSec(scrubbed.soundSeconds()).setScrubbedDamagedSec(scrubbed.damagedSeconds());
        for (var name : file.holders()) {
            var copy = file.copy(name);
            if (copy != null && Tier.isName(name)) {
                // None of these notes has the tier's index in its name.
                var tier = new Tier(name, 1);
                var checks = tier.checks(file);
                audit.addCopiesBuilder().setTier(name).setObject(copy.object()).setCurrent(copy.version() == file.version())
                        .setFoundSec(checks.foundSeconds()).setSoundSec(checks.soundSeconds()).setLockedUntilSec(tier.lockedUntil(file))
                        .setDamage(tier.damage(file) == null ? "" : tier.damage(file).why());
            }
        }
        return audit;
    }
}
