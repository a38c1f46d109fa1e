package dev.cairn.tier.store;

import dev.cairn.proto.CatalogueInode;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// A pin keeps an object for `history.keep`. It is a version in the catalogue of an inode that never existed: one line without a mode
/// names the object, and a second line ends the first. So the sweeps of older agents keep and lock the object too, and no restore or
/// verification sees a file.
@NullMarked
public final class Pins {
    /// No volume has such inode numbers.
    private static final long INO_MIN = 1L << 62;

    private Pins() {}

    /// @param own        copies that no file has
    /// @param shared     copies that files have too, and that therefore do not count as earlier versions
    /// @param pastMillis a time that has certainly passed
    public static List<CatalogueInode> lines(List<String> own, List<String> shared, long seq, long pastMillis) {
        var lines = new ArrayList<CatalogueInode>();
        long first = INO_MIN | (UUID.randomUUID().getLeastSignificantBits() & (INO_MIN / 2 - 1));
        Stream.concat(own.stream().map(copy -> CatalogueInode.newBuilder().setCopy(copy)),
                shared.stream().map(copy -> CatalogueInode.newBuilder().setOlderCopy(copy))).forEach(pin -> {
                    lines.add(pin.setIno(first + lines.size()).setStoredMs(pastMillis).build());
                    lines.add(CatalogueInode.newBuilder().setIno(pin.getIno()).setSeq(seq).build());
                });
        return lines;
    }

    public static boolean isPin(CatalogueInode line) {
        return line.getIno() >= INO_MIN;
    }

    public static boolean isShared(CatalogueInode line) {
        return isPin(line) && line.getCopy().isEmpty();
    }
}
