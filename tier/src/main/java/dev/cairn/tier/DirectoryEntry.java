package dev.cairn.tier;

import com.google.protobuf.ByteString;
import dev.cairn.proto.CatalogueName;
import dev.cairn.proto.ListChangesReply.Row;
import dev.cairn.tier.store.Catalogue;
import java.io.IOException;
import org.jspecify.annotations.NullMarked;

/// A name in a directory, as a row of the change feed has it.
///
/// @param name the last part of the path
@NullMarked
public record DirectoryEntry(long dir, ByteString name) {
    public static DirectoryEntry of(long dir, ByteString path) {
        int start = path.size();
        while (start > 0 && path.byteAt(start - 1) != '/') {
            start--;
        }
        return new DirectoryEntry(dir, path.substring(start));
    }

    /// The name that a deletion or a rename has removed.
    public static DirectoryEntry removedBy(Row row) {
        return of(row.getOldDir(), row.getOldPath());
    }

    public CatalogueName catalogued() {
        return CatalogueName.newBuilder().setDir(dir).setName(Catalogue.text(name)).build();
    }

    /// The inode that has this name now; 0 if there is none.
    public long holder(Volume volume) throws IOException {
        return dir == 0 || name.isEmpty() ? 0 : volume.lookUp(dir, name);
    }
}
