package dev.cairn.node.cli.files;

import com.google.protobuf.ByteString;
import dev.cairn.fuse.admin.AdminIoctl;
import dev.cairn.fuse.admin.FileDigest;
import dev.cairn.linux.FileNames;
import dev.cairn.linux.Libc;
import dev.cairn.node.config.Advice;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.FileSum;
import dev.cairn.proto.StatMore;
import dev.cairn.proto.StatMoreReply;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.Set;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

@Command(name = "sum",
        description = {"Prints the SHA-256 of files, in the format of sha256sum.", "",
            "It reads a file only when the volume does not know the sum of its current contents. Scrubs, tier agents and this "
            + "command record sums. Exits with 1 when a file cannot be read or fails the check.", "",
            "Unlike sha256sum, --check takes the files themselves and no manifest. To check the files that a manifest lists, "
            + "run sha256sum --check."})
final class SumCommand extends EachFileCommand {
    private static final String CHANGED = "changed while it was read";
    private static final AdminRequest STAT = AdminRequest.newBuilder().setStatMore(StatMore.newBuilder().setSha256(true)).build();

    @Option(names = {"-c", "--check"}, description = "Read every file, also offline ones, and compare it with its recorded sum.")
    boolean check;

    private Set<Path> named = Set.of();

    @Override
    public void run() {
        named = Set.copyOf(files);
        super.run();
    }

    @Override
    void visit(Path file) {
        // Direct, because the kernel's cached pages prove nothing about the volume.
        int fd = Libc.open(FileNames.text(located(file)), Libc.O_RDONLY | Libc.O_DIRECT | Libc.O_CLOEXEC);
        if (fd < 0) {
            fail(file, Libc.reason(-fd));
            return;
        }
        try {
            var before = look(fd, file);
            var known = before.getSha256();
            boolean read = check || known.isEmpty();
            var sum = read ? FileDigest.compute(fd, before.getSize(), true, () -> {}).orElseThrow(() -> new IOException(CHANGED))
                    : known;
            if (read && look(fd, file).getDataVersion() != before.getDataVersion()) throw new IOException(CHANGED);
            if (known.isEmpty() && before.getSize() > 0) FileDigest.record(fd, file, before.getDataVersion(), sum);
            report(file, sum, known, read);
        } catch (IOException e) {
            fail(file, e.getMessage());
        } finally {
            Libc.close(fd);
        }
    }

    private static StatMoreReply look(int fd, Path file) throws IOException {
        var reply = AdminIoctl.call(fd, file, STAT);
        if (reply.getErrno() != 0) throw new IOException(reply.getWhy());
        return reply.getStatMore();
    }

    private void report(Path file, ByteString sum, ByteString known, boolean read) {
        boolean differs = !known.isEmpty() && !known.equals(sum);
        failIf(differs);
        var name = FileNames.text(file);
        // sha256sum begins a line with a backslash when the name in it is escaped.
        var escaped = name.replace("\\", "\\\\").replace("\n", "\\n").replace("\r", "\\r");
        var mark = escaped.equals(name) ? "" : "\\";
        // Whoever knows sha256sum would take a bare OK for proof of the listed files.
        boolean isManifest = check && !differs && named.contains(file) && SumManifest.isOne(located(file));
        if (isManifest) {
            progress().warn("%s is a manifest, and the files that it lists have NOT been checked; run \"sha256sum --check %s\" for those"
                    .formatted(file, Advice.quote(file)));
        }
        if (json) jsonLine(FileSum.newBuilder().setPath(name).setSha256(hex(sum)).setRecorded(hex(known)).setRead(read));
        else if (check) print("%s%s: %s", mark, escaped, differs ? "FAILED"
                : isManifest ? "OK (only its own bytes, NOT the listed files: use sha256sum --check)"
                : known.isEmpty() ? "OK (no earlier sum)" : "OK");
        else print("%s%s  %s", mark, hex(sum), escaped);
    }

    private static String hex(ByteString bytes) {
        return HexFormat.of().formatHex(bytes.toByteArray());
    }
}
