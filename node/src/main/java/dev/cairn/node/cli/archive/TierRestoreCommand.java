package dev.cairn.node.cli.archive;

import dev.cairn.node.cli.CommandFailure;
import dev.cairn.text.Bytes;
import dev.cairn.tier.BucketUsers;
import dev.cairn.tier.restore.TreeWriter;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.CatalogueTree;
import dev.cairn.tier.store.StoreException;
import dev.cairn.tier.store.Stores;
import java.io.IOException;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

@Command(name = "restore",
        description = {"Brings a lost volume back from a tier's bucket alone.", "",
            "On a new and empty volume:", "",
            "  cairn tier add NAME s3://BUCKET/PREFIX DIR",
            "  cairn tier restore NAME DIR",
            "  cairn tier run NAME DIR", "",
            "Names and attributes come back at once. Contents stay in the bucket until somebody reads them. If the command",
            "is interrupted, run it again: it resumes."})
final class TierRestoreCommand extends TierCommand.OfOneTier {
    @Mixin
    CatalogueOptions source;

    @Option(names = "--skip-unreadable", description = "Go on without objects of the catalogue that are missing or damaged. Files may then be missing or outdated.")
    boolean skipUnreadable;

    @Override
    public void run() throws IOException {
        var tier = tier();
        var own = Long.toHexString(statVolume(mount(dir)).getFsid());
        try (var store = Stores.open(tier.policy().bucket())) {
            var users = new BucketUsers(store, own);
            var living = users.others().keySet();
            var lost = source.chooseVolume(store, own);
            tier.beginRestore(lost);
            if (users.forgotten().contains(lost)) print("warning    volume %s was declared gone: some of its contents may have been deleted", lost);
            try {
                users.registerAsGuestOf(lost);
            } catch (StoreException e) {
                if (e.kind() != StoreException.Kind.DENIED) throw e;
                print("warning    the bucket is read-only, so volume %s cannot learn of this one and may delete contents that it needs", lost);
            }
            tier.sharedWith(List.copyOf(living));
            try (var tree = CatalogueTree.read(new Catalogue(store, lost), environment().absolute(source.scratch),
                    (read, all) -> progress().now("reading the catalogue: %d of %d objects".formatted(read, all)), (_, why) -> unreadable(why));
                    var writer = new TreeWriter(tier, tree, done -> progress().now("%d of %d files and directories".formatted(done.made() + done.alreadyThere(), tree.size())))) {
                writer.write();
                progress().now("");
                var done = writer.summary();
                print("restored   %d files and directories with %s%s", done.made(), Bytes.human(done.bytes()), done.alreadyThere() == 0 ? "" : "; " + done.alreadyThere() + " were there");
                writer.eachOlder(path -> print("older      %s changed after its last copy, and has the contents of that copy", path));
                if (done.withoutCopy() > 0) {
                    print("lost       the contents of %d files, which had not been copied yet. Reading them fails until they are overwritten:", done.withoutCopy());
                    writer.eachLost(path -> print("           %s", path));
                }
            }
            tier.endRestore();
            print("guest      nothing is deleted in the bucket until you say which volume is gone:");
            print("           the old one: %s", advice().command("tier forget %s DIR --volume %s".formatted(name, lost)));
            print("           this one, after a drill: %s", advice().command("tier forget %s OLD-MOUNT --volume %s".formatted(name, own)));
        }
        print("start      %s", advice().command("tier run %s DIR".formatted(name)));
    }

    private void unreadable(IOException why) {
        if (!skipUnreadable) throw new CommandFailure(why.getMessage() + "; bring it back, or add --skip-unreadable to restore the rest", why);
        print("warning    %s; files may be missing or outdated", why.getMessage());
    }
}
