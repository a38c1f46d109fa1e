package dev.cairn.tier;

import com.google.protobuf.ByteString;
import dev.cairn.filesystem.DosAttributes;
import dev.cairn.linux.Libc;
import dev.cairn.linux.TreeCalls;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.CatalogueInode;
import dev.cairn.proto.CatalogueName;
import dev.cairn.proto.CatalogueXattr;
import dev.cairn.proto.InoPath;
import dev.cairn.tier.store.Catalogue;
import java.io.IOException;

/// Says of inodes of a volume what a tier's [Catalogue] has of them. [TreeWriter] does the reverse.
record TreeReader(MountedVolume volume, Tier tier) {
    CatalogueInode read(long ino, long seq) throws IOException {
        var gone = CatalogueInode.newBuilder().setIno(ino).setSeq(seq).setCtimeSec(System.currentTimeMillis() / 1000).build();
        var stat = volume.stat(ino);
        if (stat == null) return gone;
        var inode = CatalogueInode.newBuilder().setIno(ino).setSeq(seq).setMode(stat.getMode()).setUid(stat.getUid()).setGid(stat.getGid())
                .setAtimeSec(stat.getAtimeSec()).setAtimeNsec(stat.getAtimeNsec()).setMtimeSec(stat.getMtimeSec()).setMtimeNsec(stat.getMtimeNsec())
                .setCtimeSec(stat.getCtimeSec()).setCtimeNsec(stat.getCtimeNsec()).setCrtimeSec(stat.getCrtimeSec()).setCrtimeNsec(stat.getCrtimeNsec())
                .setDevice(stat.getDevice()).setProject(stat.getProject()).setRetainedUntil(stat.getRetainedUntil()).setTarget(Catalogue.text(stat.getTarget()));
        var file = TierFile.of(stat);
        if (file.regular()) tier.describe(file, inode);
        names(inode, stat.getLinks());
        // It waits for its copy to go, or for a program to close it.
        if (inode.getNamesCount() == 0 && ino != MountedVolume.ROOT) return gone;
        if (stat.getXattrs() > stat.getNotesCount()) xattrs(inode);
        return inode.build();
    }

    /// A link that is made meanwhile is a change, which a later batch tells.
    private void names(CatalogueInode.Builder inode, long links) throws IOException {
        if (inode.getIno() == MountedVolume.ROOT || links == 0) return;
        volume.client.findPage(AdminRequest.newBuilder().setInoPath(InoPath.newBuilder().setIno(inode.getIno()).setOnlyName(true)), page -> {
            var name = page.getInoPath();
            if (name.getFound()) inode.addNames(CatalogueName.newBuilder().setDir(name.getDir()).setName(Catalogue.text(name.getPath())));
            return inode.getNamesCount() >= links;
        });
    }

    private void xattrs(CatalogueInode.Builder inode) throws IOException {
        int fd = volume.open(inode.getIno(), TreeCalls.O_PATH | Libc.O_CLOEXEC);
        if (fd < 0) return;
        try {
            var names = TreeCalls.xattrs(fd);
            if (names == null) return;
            for (var name : names) {
                byte[] value = TreeCalls.xattr(fd, name);
                // The agent's mount may compute the offline bit, which a restored file must not keep.
                if (value != null && DosAttributes.isName(name)) value = DosAttributes.withOffline(value, false);
                if (value != null) inode.addXattrs(CatalogueXattr.newBuilder().setName(Catalogue.text(ByteString.copyFrom(name))).setValue(ByteString.copyFrom(value)));
            }
        } finally {
            Libc.close(fd);
        }
    }
}
