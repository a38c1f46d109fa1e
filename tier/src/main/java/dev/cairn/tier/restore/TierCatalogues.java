package dev.cairn.tier.restore;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static java.nio.charset.StandardCharsets.UTF_8;

import dev.cairn.filesystem.Directories;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.filesystem.data.DataIo;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.FileData;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.repair.Catalogued;
import dev.cairn.filesystem.values.Offline;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.filesystem.values.Time;
import dev.cairn.proto.CatalogueInode;
import dev.cairn.text.ConfigText;
import dev.cairn.tier.Policy;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.CatalogueTree;
import dev.cairn.tier.store.Stores;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// Tells a repair what the catalogues of a stopped volume's tiers have of an inode. It reads them at the first question.
public final class TierCatalogues implements AutoCloseable {
    private static final int POLICY_BYTES_MAX = 1 << 20;
    private static final Pattern IDENTITY = Pattern.compile("identity\\.([a-z0-9-]+)\\.([0-9]{1,3})");

    private final ReadTx volume;
    private final long fsid;
    private final Path scratch;
    private final Consumer<String> progress;
    private final BiConsumer<String, IOException> unreachable;
    private Map<Tier, CatalogueTree> trees;
    private boolean policiesAreDamaged;

    /// @param volume      has the tiers' policies
    /// @param unreachable hears of each tier whose catalogue cannot be read, and may throw
    public TierCatalogues(ReadTx volume, long fsid, Path scratch, Consumer<String> progress, BiConsumer<String, IOException> unreachable) {
        this.volume = volume;
        this.fsid = fsid;
        this.scratch = scratch;
        this.progress = progress;
        this.unreachable = unreachable;
    }

    public List<Catalogued> find(long ino) {
        if (trees == null) {
            trees = new LinkedHashMap<>();
            whileReadable(() -> {
                Inode cairn = Namespace.find(volume, Inode.ROOT_INO, ".cairn".getBytes(US_ASCII));
                Inode tiers = cairn == null ? null : Namespace.find(volume, cairn.ino, "tiers".getBytes(US_ASCII));
                if (tiers != null) {
                    list(tiers.ino).forEach((name, dir) -> whileReadable(() -> load(name, list(dir))));
                }
            });
        }
        var found = new ArrayList<Catalogued>();
        trees.forEach((tier, tree) -> {
            CatalogueInode line = tree.inode(ino);
            if (line != null) {
                catalogued(tier, line).ifPresent(found::add);
            }
        });
        return found;
    }

    /// Whether a tier may have been missed because its files on the volume cannot be read.
    public boolean policiesAreDamaged() {
        return policiesAreDamaged;
    }

    private void whileReadable(Runnable step) {
        try {
            step.run();
        } catch (Errno.Failure failure) {
            policiesAreDamaged |= failure.errno() != Errno.ENOTDIR;
        }
    }

    private Map<String, Long> list(long dir) {
        var names = new TreeMap<String, Long>();
        Directories.readdir(volume, dir, Directories.POSITION_FIRST - 1, false, Integer.MAX_VALUE, (ino, _, _, name, _) -> {
            names.put(new String(name, UTF_8), ino);
            return true;
        });
        return names;
    }

    private void load(String name, Map<String, Long> files) {
        Long policyFile = files.get("policy.conf");
        if (policyFile == null) {
            return;
        }
        try {
            Policy policy = Policy.parse(ConfigText.decode(read(policyFile)), false);
            int index = files.keySet().stream().map(IDENTITY::matcher).filter(Matcher::matches)
                    .map(match -> Integer.parseInt(match.group(2))).findFirst().orElse(policy.index());
            var tier = new Tier(name, index);
            try (var store = Stores.open(policy.bucket())) {
                trees.put(tier, CatalogueTree.read(new Catalogue(store, Long.toHexString(fsid)), scratch,
                        (read, all) -> progress.accept("reading the catalogue of tier %s: %d of %d objects".formatted(name, read, all))));
            }
        } catch (IOException e) {
            unreachable.accept(name, e);
        } catch (Policy.Invalid | IllegalArgumentException | Offline e) {
            unreachable.accept(name, new IOException(e.getMessage(), e));
        }
    }

    private byte[] read(long ino) throws IOException {
        var plan = new DataPlan();
        FileData.planRead(volume, ino, 0, POLICY_BYTES_MAX, plan);
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment bytes = arena.allocate(plan.bytes(), Sizes.BLOCK_BYTES);
            DataIo.read(plan, bytes);
            return bytes.toArray(ValueLayout.JAVA_BYTE);
        } finally {
            plan.release();
        }
    }

    /// Empty for a line that no volume can have written.
    private static Optional<Catalogued> catalogued(Tier tier, CatalogueInode line) {
        try {
            var xattrs = new ArrayList<Xattrs.Note>();
            line.getXattrsList().forEach(xattr -> xattrs.add(
                    new Xattrs.Note(Catalogue.bytes(xattr.getName()), xattr.getValue().toByteArray())));
            String text = line.getCopy().isEmpty() ? line.getOlderCopy() : line.getCopy();
            if (!text.isEmpty()) {
                TierCopy copy = TierCopy.parse(text);
                xattrs.add(new Xattrs.Note(TierCopy.attribute(tier.name()).getBytes(UTF_8), text.getBytes(UTF_8)));
                xattrs.add(new Xattrs.Note(tier.reference(copy.object()).getBytes(UTF_8), Long.toString(copy.size()).getBytes(UTF_8)));
            }
            List<Catalogued.Name> names = line.getNamesList().stream()
                    .map(name -> new Catalogued.Name(name.getDir(), Catalogue.bytes(name.getName()))).toList();
            return Optional.of(new Catalogued("the catalogue of tier " + tier.name(), line.getSeq(), inode(line), names, xattrs,
                    Catalogue.bytes(line.getTarget()))).filter(Catalogued::isWellFormed);
        } catch (IllegalArgumentException _) {
            return Optional.empty();
        }
    }

    private static Inode inode(CatalogueInode line) {
        var inode = new Inode(line.getIno());
        inode.mode = line.getMode();
        inode.uid = line.getUid();
        inode.gid = line.getGid();
        inode.rdev = line.getDevice();
        inode.nlink = inode.isDirectory() ? 2 : line.getNamesCount();
        inode.nextPosition = inode.isDirectory() ? Directories.POSITION_FIRST : 0;
        inode.size = line.getSize();
        inode.dataVersion = line.getDataVersion();
        inode.project = line.getProject();
        inode.retainedUntil = line.getRetainedUntil();
        inode.createdSeq = 1;
        inode.atime(new Time(line.getAtimeSec(), line.getAtimeNsec()));
        inode.mtimeExactly(new Time(line.getMtimeSec(), line.getMtimeNsec()));
        inode.ctimeExactly(new Time(line.getCtimeSec(), line.getCtimeNsec()));
        inode.crtime(new Time(line.getCrtimeSec(), line.getCrtimeNsec()));
        return inode;
    }

    @Override
    public void close() throws IOException {
        for (CatalogueTree tree : trees == null ? List.<CatalogueTree>of() : trees.values()) {
            tree.close();
        }
    }
}
