package dev.cairn.node.cli;

import dev.cairn.block.DeviceLabel;
import dev.cairn.block.Formats;
import dev.cairn.fuse.admin.AdminClient;
import dev.cairn.linux.FileNames;
import dev.cairn.linux.Libc;
import dev.cairn.linux.MountTable;
import dev.cairn.node.config.Advice;
import dev.cairn.proto.AdminReply;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.CommandRecord;
import dev.cairn.proto.GetSnapshots;
import dev.cairn.proto.GetTotals;
import dev.cairn.proto.SnapshotList;
import dev.cairn.proto.SnapshotsChanged;
import dev.cairn.proto.StatMore;
import dev.cairn.proto.StatMoreReply;
import dev.cairn.proto.StatVolumeReply;
import dev.cairn.proto.TotalCounts;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Total;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.stream.Stream;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// A command that asks a mounted volume something.
public abstract class VolumeCommand extends Cairn.Subcommand {
    public static final long BLOCK = DeviceLabel.DATA_BLOCK_BYTES;
    private static final int ENOTCONN = 107;

    /// The path that this command has asked about last, or null.
    Path subject;

    /// DIR is the mount that the command is about.
    @Override
    public Advice advice() {
        if (subject == null) return super.advice();
        var path = environment().absolute(subject);
        return super.advice().withDir(mountAround(path).orElse(path));
    }

    @Override
    protected void record(CommandRecord command) {
        if (subject == null) return;
        var path = environment().absolute(subject);
        CommandHistory.recordAt(this, mountAround(path).orElse(path), command);
    }

    private static Optional<Path> mountAround(Path path) {
        var table = MountTable.read();
        return Stream.iterate(path, Objects::nonNull, Path::getParent).filter(table::cairnAt).findFirst();
    }

    public AdminReply ask(Path path, Consumer<AdminRequest.Builder> body) {
        return ask(path, request(body));
    }

    public final StatMoreReply statMore(Path file) {
        return query(file, client -> client.stat(0));
    }

    /// Empty if the inode is gone.
    public final Optional<StatMoreReply> statMore(Path mount, long ino) {
        var reply = call(mount, request(request -> request.setIno(ino).setStatMore(StatMore.getDefaultInstance())));
        boolean gone = reply.getErrno() == Errno.ESTALE.number() || reply.getErrno() == Errno.ENOENT.number();
        return gone ? Optional.empty() : Optional.of(checked(mount, reply).getStatMore());
    }

    /// Empty if the volume refuses, for example because only root may ask.
    public final Optional<AdminReply> tryAsk(Path path, Consumer<AdminRequest.Builder> body) {
        return Optional.of(call(path, request(body))).filter(reply -> reply.getErrno() == 0);
    }

    public final StatVolumeReply statVolume(Path mount) {
        return query(mount, AdminClient::statVolume);
    }

    /// Makes what this command has changed durable, and visible to `status`, which reads only what is committed.
    public final void commit(Path mount) {
        statVolume(mount);    // its seq needs a commit of every mount
    }

    /// Asks for all pages of a list.
    public final void eachPage(Path path, Consumer<AdminRequest.Builder> first, Consumer<AdminReply> page) {
        pages(path, first, page, () -> false);
    }

    /// As [#eachPage], but it stops when nobody reads the output any more (`cairn find | head`).
    public final void printPages(Path path, Consumer<AdminRequest.Builder> first, Consumer<AdminReply> page) {
        pages(path, first, page, this::outputFailed);
    }

    /// If so, the command fails without a message.
    public final boolean outputFailed() {
        boolean failed = environment().out().checkError();
        failIf(failed);
        return failed;
    }

    private void pages(Path path, Consumer<AdminRequest.Builder> first, Consumer<AdminReply> page, BooleanSupplier stop) {
        query(path, client -> client.findPage(request(first).toBuilder(), reply -> {
            page.accept(reply);
            return stop.getAsBoolean();
        }));
    }

    public final List<TotalCounts> totals(Path mount, Total first, Total last, boolean limited) {
        var question = GetTotals.newBuilder().setFirst(first.message()).setLast(last.message()).setLimited(limited);
        return query(mount, client -> client.totals(question, total -> total.getCountsCount() > 0));
    }

    public final SnapshotsChanged changeSnapshots(Path mount, ChangeSnapshots.Builder change) {
        return query(mount, client -> client.changeSnapshots(change));
    }

    public final SnapshotList snapshots(Path mount) {
        // A node of the previous release does not know the question.
        if (statVolume(mount).getFormat() < Formats.V3) return SnapshotList.getDefaultInstance();
        return query(mount, client -> client.snapshots(GetSnapshots.newBuilder().setSizes(true)));
    }

    /// 0 while the guard of snapshots is off.
    public final int guardDays(Path path) {
        var afterLast = GetSnapshots.newBuilder().setAfterNr(Integer.MAX_VALUE);
        return ask(path, request -> request.setGetSnapshots(afterLast)).getSnapshots().getGuard().getDays();
    }

    interface Query<T> {
        T run(AdminClient client) throws IOException;
    }

    final <T> T query(Path path, Query<T> query) {
        try {
            return query.run(request -> ask(path, request.build()));
        } catch (IOException e) {
            throw new CommandFailure(e.getMessage());
        }
    }

    private static AdminRequest request(Consumer<AdminRequest.Builder> body) {
        var request = AdminRequest.newBuilder();
        body.accept(request);
        return request.build();
    }

    private AdminReply ask(Path path, AdminRequest request) {
        return checked(path, call(path, request));
    }

    private AdminReply call(Path path, AdminRequest request) {
        subject = path;
        stat(path);
        try {
            return environment().volume().call(path, request);
        } catch (IOException e) {
            throw new CommandFailure(path + " is not on a mounted Cairn volume (" + e.getMessage() + "); 'cairn status' shows what is mounted", e);
        }
    }

    public final AdminReply checked(Path path, AdminReply reply) {
        if (reply.getErrno() == 0) return reply;
        var errno = Errno.of(reply.getErrno());
        boolean said = reply.getWhy().isEmpty() || reply.getWhy().equals(errno.name()) || errno == Errno.ESTALE;
        throw new CommandFailure(path + ": " + reason(errno) + (said ? "" : ": " + reply.getWhy()));
    }

    public String reason(Errno errno) {
        return switch (errno) {
            case EPERM -> "not permitted, this needs root (CAP_SYS_ADMIN)";
            case ENOENT -> "no such file or directory";
            case EIO -> "input/output error, the node's log says which device and block";
            case ENOTTY -> "not on a mounted Cairn volume; 'cairn status' shows what is mounted";
            case ESTALE -> "no such inode: it never existed, or has been deleted";
            default -> {
                var words = Libc.reason(errno.number());
                yield words.endsWith(")") ? words : words + " (" + errno.name() + ")";
            }
        };
    }

    /// Fails with the reason when the file cannot be reached.
    public static Libc.Stat stat(Path path) {
        var found = Libc.stat(FileNames.text(path));
        if (found.errno() == 0) return found.stat();
        if (found.errno() == Errno.ENOENT.number()) throw new CommandFailure(path + ": no such file or directory");
        throw new CommandFailure(path + ": " + Libc.reason(found.errno()) + (found.errno() == ENOTCONN ? deadMount(path) : ""));
    }

    private static String deadMount(Path path) {
        return mountAround(path).map(at -> "; %s was left behind by a node that has ended: 'cairn up %s' mounts it again".formatted(at, Advice.quote(at)))
                .orElse("");
    }

    public abstract static class Printing extends VolumeCommand {
        @Option(names = "--json", description = "Print JSON.")
        public boolean json;
    }

    public abstract static class AtPath extends Mounted {
        @Option(names = "--json", description = "Print JSON.")
        public boolean json;
    }

    /// The last argument may name the mount.
    public abstract static class AtDir extends AtPath {
        @Parameters(index = "+", arity = "0..1", paramLabel = "DIR", description = "The mount; or see --path.")
        Path dir;

        public Path mount() {
            return mount(dir);
        }
    }

    /// The mount to ask: as an argument, by -p, by the environment, or the current directory, in this order.
    public abstract static class Mounted extends VolumeCommand {
        @Option(names = {"-p", "--path"}, paramLabel = "DIR",
                description = "Any directory of the mount. Default: $CAIRN_MOUNT_PATH, then the current directory.")
        Path option;

        public Path mount(Path argument) {
            subject = chosen(argument);
            return subject;
        }

        private Path chosen(Path argument) {
            if (argument != null && option != null) throw usage("the mount is given twice, as " + argument + " and with -p as " + option);
            if (argument != null) return environment().absolute(argument);
            if (option != null) return environment().absolute(option);
            var variable = environment().variables().get("CAIRN_MOUNT_PATH");
            return variable == null || variable.isEmpty() ? environment().cwd() : environment().absolute(Path.of(variable));
        }
    }
}
