package dev.cairn.it.cluster;

import dev.cairn.block.DeviceException;
import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Directories;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.filesystem.data.DataIo;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.FileData;
import dev.cairn.filesystem.data.Preallocation;
import dev.cairn.filesystem.data.Writes;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.filesystem.values.SetAttr;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.mount.MountEvent;
import dev.cairn.transaction.mount.Operation;
import java.lang.foreign.Arena;
import java.lang.foreign.ValueLayout;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.function.Function;

/// The programs that work on one machine: random calls, each checked against the [Model] when it takes effect. They end with the machine.
final class Programs {
    private static final long MILLI = 1_000_000;
    private static final int COUNT = 3, NAMES = 4, BLOCKS = 6, BLOCK = Sizes.BLOCK_BYTES;

    private final Machine machine;
    private final Cluster cluster;
    private final Kernel kernel;
    /// Calls that are under way, by program.
    private final Map<Integer, String> calls = new LinkedHashMap<>();
    private final TreeSet<Long> dataInUse = new TreeSet<>();

    Programs(Machine machine, Cluster cluster, Kernel kernel) {
        this.machine = machine;
        this.cluster = cluster;
        this.kernel = kernel;
    }

    void start() {
        for (int program = 0; program < COUNT; program++) work(program);
    }

    Map<Integer, String> underWay() {
        return calls;
    }

    private void work(int program) {
        if (machine.stopping) {
            if (calls.isEmpty()) for (long ino : kernel.all()) while (kernel.knows(ino)) machine.forget(ino);
            return;
        }
        cluster.soon(machine.process, cluster.random.nextInt(5) == 0 ? 100 * MILLI : MILLI, () -> oneCall(program));
    }

    private long any(boolean directory) {
        var candidates = directory ? kernel.directories : kernel.files;
        return candidates.isEmpty() ? 0 : candidates.get(cluster.random.nextInt(candidates.size()));
    }

    private void oneCall(int program) {
        if (machine.stopping) {
            work(program);
            return;
        }
        var random = cluster.random;
        long dir = any(true), otherDir = any(true), file = any(false);
        var name = "n" + random.nextInt(NAMES);
        var otherName = "n" + random.nextInt(NAMES);
        switch (cluster.heavy && program == 0 ? 19 : random.nextInt(23)) {
            case 0, 1, 2 -> make(program, dir, name, random.nextInt(4) == 0);
            case 3 -> remove(program, dir, name, false);
            case 4 -> remove(program, dir, name, true);
            case 5, 6 -> rename(program, dir, name, otherDir, otherName);
            case 7 -> {
                if (file != 0) checked(program, "link %d as %d/%s".formatted(file, dir, name), Operation.Hold.ALLOCATE, tx -> {
                    Namespace.link(tx, file, dir, name.getBytes(), machine.time());
                    return "linked";
                }, Model.link(file, dir, name), _ -> {});
                else work(program);
            }
            case 8, 9, 10 -> lookup(program, dir, name);
            case 11 -> checked(program, "list " + dir, Operation.Hold.READ, tx -> {
                var names = new TreeSet<String>();
                Directories.readdir(tx, dir, 2, false, 1000, (_, _, _, found, _) -> {
                    names.add(new String(found));
                    return true;
                });
                return names.toString();
            }, Model.list(dir), _ -> {});
            case 12, 13 -> stat(program, random.nextBoolean() && file != 0 ? file : dir);
            case 14, 15 -> {
                if (file != 0 && dataInUse.add(file)) write(program, file);
                else work(program);
            }
            case 16 -> {
                if (file != 0 && dataInUse.add(file)) read(program, file);
                else work(program);
            }
            case 17 -> {
                if (file != 0 && dataInUse.add(file)) truncate(program, file, random.nextInt(BLOCKS));
                else work(program);
            }
            case 18 -> sync(program);
            case 19, 20 -> tag(program, random.nextBoolean() && file != 0 ? file : dir, random.nextInt(3) > 0);
            case 21 -> {
                if (file != 0) version(program, file);
                else work(program);
            }
            default -> {
                long ino = random.nextBoolean() ? file : dir;
                if (ino != 0 && ino != Inode.ROOT_INO && !dataInUse.contains(ino)
                        && calls.values().stream().noneMatch(call -> call.contains(String.valueOf(ino)))) machine.forget(ino);
                work(program);
            }
        }
    }

    private void begin(int program, String what) {
        calls.put(program, what);
        cluster.say("%x %s".formatted(machine.rid, what));
    }

    private void end(int program) {
        calls.remove(program);
        work(program);
    }

    // Mounts that fail answer EIO, full volumes ENOSPC, whatever the call is; then it has had no effect.
    private boolean excused(Errno errno) {
        return errno == Errno.EIO || errno == Errno.ENOSPC;
    }

    private boolean isStale(int program, Errno errno) {
        var words = List.of(calls.get(program).split("[ /]"));
        return errno == Errno.ESTALE && kernel.unprotected.stream().anyMatch(ino -> words.contains(ino.toString()) && !cluster.model.hasName(ino));
    }

    /// A call of one operation, compared with the model when it takes effect.
    private void checked(int program, String what, Operation.Hold hold, Function<Tx, String> body, Model.Call call, Consumer<String> then) {
        begin(program, what);
        machine.call(what, hold, body, answer -> {
            cluster.model.done(machine.rid, hold == Operation.Hold.READ ? 0 : machine.transaction, what, call, answer);
            if (hold != Operation.Hold.READ) kernel.attributes.clear();
            then.accept(answer);
            end(program);
        }, errno -> {
            if (!excused(errno) && !isStale(program, errno)) cluster.model.done(machine.rid, 0, what, call, errno.name());
            end(program);
        });
    }

    /// In a tier.
    static boolean hasCopy(long ino) {
        return ino % 2 == 0;
    }

    private void make(int program, long dir, String name, boolean directory) {
        var made = new long[1];
        checked(program, "make %d/%s%s".formatted(dir, name, directory ? "/" : ""), Operation.Hold.ALLOCATE, tx -> {
            made[0] = directory ? Namespace.mkdir(tx, dir, name.getBytes(), 0755, Creator.ROOT, machine.time()).ino
                    : Namespace.create(tx, dir, name.getBytes(), 0100644, Creator.ROOT, machine.time()).ino;
            if (!directory && hasCopy(made[0])) Xattrs.set(tx, made[0], "cairn.hide.copy.tape".getBytes(), "1 4096 object".getBytes(), 0,
                    false, machine.time());
            return "made";
        }, model -> Model.make(dir, name, directory, made[0]).apply(model), _ -> {
            if (!cluster.inodeNumbers.add(made[0])) throw new AssertionError("inode number %d names a second file".formatted(made[0]));
            kernel.given(made[0], directory);
        });
    }

    private void remove(int program, long dir, String name, boolean directory) {
        var gone = new long[1];
        checked(program, "remove %d/%s%s".formatted(dir, name, directory ? "/" : ""), Operation.Hold.MODIFY, tx -> {
            var inode = directory ? Namespace.rmdir(tx, dir, name.getBytes(), machine.time())
                    : Namespace.unlink(tx, dir, name.getBytes(), machine.time());
            gone[0] = inode.nlink == 0 ? inode.ino : 0;
            return "removed " + inode.ino + " " + inode.nlink;
        }, Model.remove(dir, name, directory), _ -> {
            if (gone[0] != 0) machine.lostLastName(gone[0]);
        });
    }

    private void rename(int program, long fromDir, String from, long toDir, String to) {
        var gone = new long[1];
        checked(program, "rename %d/%s to %d/%s".formatted(fromDir, from, toDir, to), Operation.Hold.MODIFY, tx -> {
            var inode = Namespace.rename(tx, fromDir, from.getBytes(), toDir, to.getBytes(), 0, Creator.ROOT, machine.time());
            gone[0] = inode != null && inode.nlink == 0 ? inode.ino : 0;
            return inode == null ? "renamed" : "renamed over " + inode.ino + " " + inode.nlink;
        }, Model.rename(fromDir, from, toDir, to), _ -> {
            if (gone[0] != 0) machine.lostLastName(gone[0]);
        });
    }

    private void lookup(int program, long dir, String name) {
        var found = new boolean[1];
        checked(program, "look up %d/%s".formatted(dir, name), Operation.Hold.READ, tx -> {
            var inode = Namespace.lookup(tx, dir, name.getBytes());
            found[0] = inode.isDirectory();
            return String.valueOf(inode.ino);
        }, Model.lookup(dir, name), answer -> kernel.given(Long.parseLong(answer), found[0]));
    }

    private void stat(int program, long ino) {
        var cached = kernel.attributes.get(ino);
        if (cached != null) {
            var now = cluster.model.attributesNow(ino);
            if (!cached.equals(now)) throw new AssertionError("the kernel of %x says of inode %d: %s, but it is %s".formatted(machine.rid, ino, cached, now));
            work(program);
            return;
        }
        checked(program, "stat " + ino, Operation.Hold.READ, tx -> {
            var inode = Attributes.get(tx, ino);
            return inode.isDirectory() ? "directory of " + inode.entries : "%d links, %d bytes".formatted(inode.nlink, inode.size);
        }, Model.attributes(ino), answer -> kernel.attributes.put(ino, answer));
    }

    /// As `cairn stat`.
    private void version(int program, long ino) {
        var what = "version of " + ino;
        begin(program, what);
        var contents = new ArrayList<Long>();
        var madeIn = new long[1];
        machine.call(what, Operation.Hold.READ, tx -> {
            var inode = Attributes.get(tx, ino);
            Inodes.publishVersion(tx, inode);
            madeIn[0] = inode.dataSeq;
            contents.clear();
            contents.addAll(cluster.model.contents(ino));
            return String.valueOf(inode.dataVersion);
        }, version -> {
            // Few histories lose a version and look at its successor, so the cause is checked too.
            if (!version.equals("0") && !cluster.isCommitted(madeIn[0]))
                throw new AssertionError("%x shows data_version %s of inode %d before its commit".formatted(machine.rid, version, ino));
            cluster.model.versionSeen(ino, Long.parseLong(version), contents);
            end(program);
        }, errno -> {
            if (!excused(errno) && !isStale(program, errno)) throw new AssertionError("%s by %x: %s".formatted(what, machine.rid, errno));
            end(program);
        });
    }

    /// Large values fill a machine.transaction within a few calls, and close it for everybody until it has passed.
    private void tag(int program, long ino, boolean set) {
        var name = "user.tag" + cluster.random.nextInt(cluster.heavy ? 50 : 2);
        long number = cluster.random.nextLong(1, 1_000_000);
        if (set) checked(program, "tag " + ino, Operation.Hold.ALLOCATE, tx -> {
            Xattrs.set(tx, ino, name.getBytes(), ByteBuffer.allocate(cluster.heavy ? 60_000 : 100).putLong(0, number).array(), 0, false,
                    machine.time());
            return "tagged";
        }, Model.tag(ino, name, number), _ -> {});
        else checked(program, "tag of " + ino, Operation.Hold.READ, tx ->
                String.valueOf(ByteBuffer.wrap(Xattrs.get(tx, ino, name.getBytes())).getLong(0)),
                Model.tagOf(ino, name), _ -> {});
    }

    private void truncate(int program, long ino, long blocks) {
        var what = "truncate %d to %d".formatted(ino, blocks);
        begin(program, what);
        machine.call(what, Operation.Hold.MODIFY, tx -> Attributes.set(tx, ino, SetAttr.NONE.size(blocks * BLOCK),
                machine.time()) == Outcome.AGAIN ? "again" : "truncated", answer -> {
            if (answer.equals("again")) {
                truncate(program, ino, blocks);
                return;
            }
            cluster.model.done(machine.rid, machine.transaction, what, Model.truncate(ino, blocks), answer);
            kernel.attributes.clear();
            dataEnded(ino);
            end(program);
        }, errno -> failedData(program, ino, what, errno));
    }

    private void dataEnded(long ino) {
        dataInUse.remove(ino);
        kernel.pagesLocked.remove(ino);
    }

    private void failedData(int program, long ino, String what, Errno errno) {
        if (!excused(errno) && !isStale(program, errno)) throw new AssertionError("%s by %x: %s".formatted(what, machine.rid, errno));
        dataEnded(ino);
        end(program);
    }

    private void write(int program, long ino) {
        long block = cluster.random.nextInt(BLOCKS), count = 1 + cluster.random.nextInt(3);
        begin(program, "write %d blocks at %d of %d".formatted(count, block, ino));
        kernel.pagesLocked.put(ino, new Object());
        planWrite(program, ino, block, count, cluster.random.nextLong(1, 1_000_000));
    }

    private void planWrite(int program, long ino, long block, long count, long number) {
        var plan = new DataPlan();
        machine.call("plan a write of " + ino, Operation.Hold.MAY_ALLOCATE,
                tx -> Writes.plan(tx, ino, block * BLOCK, count * BLOCK, plan, Preallocation.DEFAULT).name(), outcome -> {
            if (outcome.equals("AGAIN")) {
                plan.release();
                planWrite(program, ino, block, count, number);
                return;
            }
            long planned = cluster.now;
            machine.onIo(machine.process, () -> {
                try (var arena = Arena.ofConfined()) {
                    var bytes = arena.allocate(plan.bytes(), BLOCK);
                    for (long at = 0; at < plan.bytes(); at += 8) bytes.set(ValueLayout.JAVA_LONG, at, number);
                    DataIo.write(plan, bytes);
                    finishWrite(program, ino, block, count, number, plan, planned);
                } catch (DeviceException e) {
                    machine.call("abandon", Operation.Hold.MODIFY, plan.pin(), tx -> {
                        Writes.abandon(tx, plan);
                        return "";
                    }, _ -> abandoned(program, ino, plan), _ -> abandoned(program, ino, plan));
                }
            });
        }, errno -> failedData(program, ino, "write", errno));
    }

    private void abandoned(int program, long ino, DataPlan plan) {
        plan.release();
        failedData(program, ino, "write", Errno.EIO);
    }

    private void finishWrite(int program, long ino, long block, long count, long number, DataPlan plan, long plannedNanos) {
        machine.call("finish a write of " + ino, Operation.Hold.MODIFY, plan.pin(), tx ->
                Writes.finish(tx, plan, machine.time(), null).name(), outcome -> {
            long done = plan.bytes() / BLOCK;
            plan.release();
            if (outcome.equals("AGAIN")) done = 0;
            else cluster.model.done(machine.rid, machine.transaction, "write %d at %d of %d".formatted(done, block, ino),
                    Model.write(ino, block, done, number), "written", plannedNanos);
            kernel.attributes.clear();
            if (done < count) {
                planWrite(program, ino, block + done, count - done, number);
                return;
            }
            dataEnded(ino);
            end(program);
        }, errno -> {
            plan.release();
            failedData(program, ino, "write", errno);
        });
    }

    private void read(int program, long ino) {
        var plan = new DataPlan();
        begin(program, "read " + ino);
        kernel.pagesLocked.put(ino, new Object());
        var expected = new ArrayList<Long>();
        machine.call("plan a read of " + ino, Operation.Hold.READ, tx -> {
            FileData.planRead(tx, ino, 0, 16L * BLOCKS * BLOCK, plan);
            return "";
        }, _ -> {
            expected.addAll(cluster.model.contents(ino));
            machine.onIo(machine.process, () -> {
                try (var arena = Arena.ofConfined()) {
                    var bytes = arena.allocate(Math.max(8, plan.bytes()), BLOCK);
                    DataIo.read(plan, bytes);
                    var numbers = new ArrayList<Long>();
                    for (long at = 0; at < plan.bytes(); at += BLOCK) numbers.add(bytes.get(ValueLayout.JAVA_LONG, at));
                    if (!numbers.equals(expected)) throw new AssertionError("%x reads %s in inode %d, but it holds %s".formatted(machine.rid, numbers, ino, expected));
                } catch (DeviceException e) {
                    cluster.say(e.getMessage());
                }
                plan.release();
                dataEnded(ino);
                end(program);
            });
        }, errno -> failedData(program, ino, "read", errno));
    }

    private void sync(int program) {
        begin(program, "sync");
        machine.take(new MountEvent.Commit(errno -> {
            if (errno != null && !excused(errno)) throw new AssertionError("sync by %x: %s".formatted(machine.rid, errno));
            end(program);
        }));
    }
}
