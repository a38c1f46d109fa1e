package dev.cairn.filesystem;

import dev.cairn.filesystem.values.Time;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.Tx;
import java.nio.charset.StandardCharsets;
import java.util.regex.Pattern;

/// When scrubs last found the online blocks of one version of a file sound, and when damaged. From format 4 on the file keeps that in
/// a hidden attribute, as text:
///
///     cairn.hide.scrubbed = VERSION SOUND DAMAGED       times in seconds since 1970; 0: never
public record ScrubNote(long version, long soundSeconds, long damagedSeconds) {
    public static final String NAME = "cairn.hide.scrubbed";
    private static final Pattern VALUE = Pattern.compile("([0-9]{1,18}) ([0-9]{1,15}) ([0-9]{1,15})");

    /// What the value says of this version. A value that is null, malformed or about another version says nothing.
    public static ScrubNote of(String value, long version) {
        var match = VALUE.matcher(value == null ? "" : value);
        return match.matches() && Long.parseLong(match.group(1)) == version
                ? new ScrubNote(version, Long.parseLong(match.group(2)), Long.parseLong(match.group(3))) : new ScrubNote(version, 0, 0);
    }

    /// ESTALE when the file has changed.
    public static void record(Tx tx, long ino, long version, boolean sound, Time now) {
        tx.lockInode(ino, LockMode.WRITE);
        var inode = Inodes.loadRegular(tx, ino);
        if (inode.dataVersion != version) {
            throw Errno.ESTALE.failure();
        }
        byte[] name = NAME.getBytes(StandardCharsets.US_ASCII);
        byte[] old = Xattrs.valueOrNull(tx, inode, name);
        var before = of(old == null ? null : new String(old, StandardCharsets.US_ASCII), version);
        var value = version + " " + (sound ? now.sec() + " " + before.damagedSeconds : before.soundSeconds + " " + now.sec());
        Xattrs.set(tx, ino, name, value.getBytes(StandardCharsets.US_ASCII), 0, false, now);
    }
}
