package dev.cairn.filesystem.repair;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.BlockDevice;
import dev.cairn.block.Extent;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.VolumeCheck;
import dev.cairn.filesystem.values.Time;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.items.Item;
import dev.cairn.transaction.items.Items;
import dev.cairn.transaction.items.Key;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.LongConsumer;
import java.util.function.LongFunction;
import java.util.function.Supplier;

/// The plan of a repair: corrections that make a volume's items consistent, what the server's account must change to match them, and what
/// that costs. Planning only reads the volume.
public final class Repair {
    /// A round can expose what the one before has hidden, such as a cycle through a restored name.
    private static final int ROUNDS_MAX = 8;

    /// @param seq            for all corrections; higher than any on the volume
    /// @param freeInodeGroup the first one that has never been given out
    /// @param uid            of the user who repairs, who gets the files whose owner is lost
    /// @param trustsOlder    such files get the owner, mode and ACLs of an older version instead, if there is one
    public record Settings(long seq, long freeInodeGroup, Time now, int uid, int gid, boolean trustsOlder) {}

    /// One of the volume's snapshots. Its items may have losses too.
    public record Snapshot(String name, long createdSeconds, long seq, Items items) {}

    /// Where a repair finds what the items have lost.
    ///
    /// @param catalogued what the tiers' catalogues have of an inode; it is asked only about inodes that have lost something
    public record Sources(BlockDevice data, List<Snapshot> snapshots, LongFunction<List<Catalogued>> catalogued) {}

    /// The volume cannot be made consistent.
    public static final class Failed extends RuntimeException {
        private static final long serialVersionUID = 1;

        private Failed(List<String> problems) {
            super("the repair leaves problems, such as: " + problems.getFirst());
        }
    }

    private final VolumeCheck.Account account;
    private final Sources sources;
    private final Supplier<SortedStore> scratch;
    private final Settings settings;
    private final Consumer<String> progress;
    private final Draft draft;
    private final Verdicts verdicts;
    private long freeInodeGroup;
    private boolean hasLosses;
    private VolumeCheck.Report first;
    private Check last;

    private Repair(Items items, VolumeCheck.Account account, Sources sources, Supplier<SortedStore> scratch, Settings settings,
            Consumer<String> progress) {
        this.account = account;
        this.sources = sources;
        this.scratch = scratch;
        this.settings = settings;
        this.progress = progress;
        draft = new Draft(new Surviving(items), scratch.get());
        verdicts = new Verdicts(scratch.get());
        freeInodeGroup = settings.freeInodeGroup;
    }

    /// @param items    salvaging
    /// @param scratch  makes empty stores, which must last as long as the plan
    /// @param progress hears what is being done
    public static Repair plan(CommittedItems items, VolumeCheck.Account account, Sources sources, Supplier<SortedStore> scratch,
            Settings settings, Consumer<String> progress) {
        var repair = new Repair(items, account, sources, scratch, settings, progress);
        var losses = new Losses(scratch);
        losses.survey(items, repair.draft, count -> progress.accept("looking for lost items: %d items".formatted(count)));
        repair.hasLosses = losses.affects(Range.ALL);
        repair.mendUntilSound(losses);
        return repair;
    }

    private void mendUntilSound(Losses surveyed) {
        for (int nr = 1; ; nr++) {
            Losses losses = nr == 1 ? surveyed : new Losses(scratch);
            last = new Check(nr, new Round(draft, losses, new Suspects(scratch), new Versions(sources, losses.formerValues()), verdicts,
                    settings));
            last.report = VolumeCheck.run(draft, account, last);
            first = first == null ? last.report : first;
            if (last.report.count() == last.report.ofAccount() && !losses.affects(Range.ALL)) {
                return;
            }
            if (nr == ROUNDS_MAX) {
                throw new Failed(last.report.problems());
            }
            last.mend();
        }
    }

    /// One check of the draft, and the mending of what it finds.
    private final class Check implements VolumeCheck.Findings {
        private final int nr;
        private final Round round;
        private final SortedStore objected = scratch.get();
        private final SortedStore wrongGroups = scratch.get();
        private final ExtentSet leaked = new ExtentSet();
        private final ExtentSet ownedButUnused = new ExtentSet();
        private boolean tagIndexesDiffer;
        private VolumeCheck.Report report;
        private long mended;

        Check(int nr, Round round) {
            this.nr = nr;
            this.round = round;
        }

        @Override
        public void item(Key key) {
            objected.put(key, Inodes.EMPTY);
        }

        @Override
        public void inode(long ino) {
            round.suspects().add(ino);
        }

        @Override
        public void cycle(long dir) {
            round.suspects().add(dir, Suspects.Fact.IN_CYCLE);
        }

        @Override
        public void tagIndexes() {
            tagIndexesDiffer = true;
        }

        @Override
        public void usage(long group) {
            wrongGroups.put(Keys.tree(0, group), Inodes.EMPTY);
        }

        @Override
        public void leaked(Extent blocks) {
            leaked.add(blocks);
        }

        @Override
        public void ownedButUnused(Extent blocks) {
            ownedButUnused.outside(blocks).forEach(ownedButUnused::add);
        }

        @Override
        public void progress(long items) {
            progress.accept("check %d: %d items".formatted(nr, items));
        }

        void mend() {
            var names = new NameRepair(round, () -> freeInodeGroup++);
            var inodes = new InodeRepair(round, names);
            var indexes = new IndexRepair(round);
            var unclaimed = new UnclaimedBlocks(leaked, sources.data(), scratch.get(), progress);
            Range.ALL.forEach(objected, key -> {
                if (NameRepair.isName(key)) {
                    names.complete(key);
                } else if (key.zone() != Keys.ZONE_FS) {
                    indexes.withdraw(key);
                } else if (key.type() == Keys.EXTENT) {
                    round.losses().add(key, null, draft);
                } else {
                    round.suspects().add(key.first());
                }
            });
            indexes.suspectLosses();
            if (round.inode(Inode.ROOT_INO) == null) {
                round.suspects().add(Inode.ROOT_INO);
            }
            // Only a difference that the first round's suspects have not explained is worth rebuilding both indexes.
            indexes.withdrawTags(tagIndexesDiffer && nr > 1);
            // A name needs the inode of its directory, and counting needs all names.
            eachSuspect("rebuilding inodes", inodes::rebuild);
            eachSuspect("restoring names", names::place);
            eachSuspect("restoring files", ino -> {
                Inode inode = round.inode(ino);
                if (inode != null) {
                    XattrRepair.mend(round, inode);
                    if (inode.isRegular() && !inode.deleted()) {
                        ContentsRepair.mend(round, unclaimed, inode);
                    }
                    inodes.settle(inode, round.inode(ino));
                }
            });
            indexes.recountTrees(wrongGroups);
            indexes.mendRemovedNames(scratch.get());
        }

        private void eachSuspect(String what, LongConsumer step) {
            mended = 0;
            round.suspects().forEach(ino -> {
                if (mended++ % 100 == 0) {
                    progress.accept("%s: %d".formatted(what, mended));
                }
                step.accept(ino);
            });
        }
    }

    /// All items as they are after the repair.
    public Items items() {
        return draft;
    }

    /// The first correction from this key on, or null.
    public Item correctionFrom(Key key) {
        return draft.correctionFrom(key, settings.seq);
    }

    /// Whether items were lost or could not be decoded.
    public boolean hasLosses() {
        return hasLosses;
    }

    public boolean changesAnything() {
        return draft.hasCorrections() || last.report.count() > 0;
    }

    /// What a check finds in the items that can be read, before any correction. Lost items show as many other problems there.
    public VolumeCheck.Report before() {
        return first;
    }

    /// The check of the repaired items. Its problems are what the server's account must change.
    public VolumeCheck.Report after() {
        return last.report;
    }

    /// Data blocks that no file has any more.
    public ExtentSet leakedData() {
        return last.leaked;
    }

    /// Data blocks that a file has, although the server's account says otherwise.
    public ExtentSet ownedData() {
        return last.ownedButUnused;
    }

    public long freeInodeGroup() {
        return freeInodeGroup;
    }

    /// In the order of their inode numbers.
    public void forEachAffected(Consumer<AffectedFile> visitor) {
        verdicts.forEach(draft, visitor);
    }
}
