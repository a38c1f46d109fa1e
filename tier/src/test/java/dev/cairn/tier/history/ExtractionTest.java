package dev.cairn.tier.history;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.proto.CatalogueInode;
import dev.cairn.proto.CatalogueName;
import dev.cairn.tier.PartSums;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.restore.Extraction;
import dev.cairn.tier.store.Bucket;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.CatalogueTree;
import dev.cairn.tier.store.StoreException;
import dev.cairn.tier.store.Stores;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Tag("slow")
class ExtractionTest implements Extraction.Listener {
    @TempDir
    Path dir;
    private final ModelStore store = new ModelStore(InstantSource.system());
    private final List<String> failed = new CopyOnWriteArrayList<>();

    @Override
    public void found(Extraction.Finding finding, Path path, String why) {
        if (finding == Extraction.Finding.FAILED) {
            failed.add(path.toString());
        }
    }

    @Override
    public void progress(Extraction.Summary summary) {}

    private Extraction.Summary extract() throws IOException {
        var inodes = new ArrayList<CatalogueInode>();
        for (int ino = 10; ino < 50; ino++) {
            byte[] contents = {(byte) ino};
            var copy = new TierCopy(1, 1, "packs/1." + ino, 0, PartSums.of(MemorySegment.ofArray(contents)));
            store.objects.put(copy.object(), contents);
            inodes.add(CatalogueInode.newBuilder().setIno(ino).setMode(0100644).setSize(1).setCopy(copy.toString())
                    .addNames(CatalogueName.newBuilder().setDir(CatalogueTree.ROOT).setName("f" + ino)).build());
        }
        // The model does not list its catalogue.
        try (var names = Stores.open(Stores.prepare(Bucket.directory(dir.resolve("catalogue"))))) {
            var catalogue = new Catalogue(names, "1");
            catalogue.write(inodes);
            try (var tree = CatalogueTree.read(catalogue, dir, (_, _) -> {})) {
                return new Extraction(store, tree, Files.createDirectory(dir.resolve("out")), this).run(List.of());
            }
        }
    }

    @Test
    void one_refused_object_costs_one_file() throws IOException {
        store.refused = "packs/1.10";
        assertThat(extract().extracted()).isEqualTo(39);
        assertThat(failed).containsExactly("/f10");
    }

    @Test
    void a_store_that_refuses_everything_ends_the_run() {
        store.refused = "";
        assertThatThrownBy(() -> extract()).isInstanceOf(StoreException.class);
        assertThat(failed).isEmpty();
    }
}
