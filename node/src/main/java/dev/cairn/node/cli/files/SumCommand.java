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
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

@Command(name = "sum",
        description = {"Prints the SHA-256 of files, in the format of sha256sum.", "",
            "It reads a file only when the volume does not know the sum of its current contents. Scrubs, tier agents and this "
            + "command record sums. Exits with 1 when a file cannot be read or fails the check.", "",
            "Unlike sha256sum, --check takes the files themselves and no manifest. It refuses if it is given only manifests, unless "
            + "-r or --json is given too. To check the files that a manifest lists, run sha256sum --check."})
final class SumCommand extends EachFileCommand {
    private static final String CHANGED = "changed while it was read";
    private static final AdminRequest STAT = AdminRequest.newBuilder().setStatMore(StatMore.newBuilder().setSha256(true)).build();

    @Option(names = {"-c", "--check"}, description = "Read every file, also offline ones, and compare it with its recorded sum.")
    boolean check;

    @Override
    public void run() {
        var manifests = check ? files.stream().filter(file -> SumManifest.isOne(located(file))).toList() : List.<Path>of();
        // Whoever knows sha256sum would take a success for proof of the listed files. That program has neither of these options.
        if (manifests.size() == files.size() && !recursive && !json) {
            manifests.forEach(file -> fail(file, notChecked(file) + "; add -r to check the manifest's own bytes"));
            return;
        }
        manifests.forEach(file -> progress().warn(file + ": " + notChecked(file)));
        super.run();
    }

    private static String notChecked(Path manifest) {
        return "is a manifest, and this command does not check the files that it lists; run \"sha256sum --check %s\" for those"
                .formatted(Advice.quote(manifest));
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
        if (json) jsonLine(FileSum.newBuilder().setPath(name).setSha256(hex(sum)).setRecorded(hex(known)).setRead(read));
        else if (check) print("%s%s: %s", mark, escaped, differs ? "FAILED" : known.isEmpty() ? "OK (no earlier sum)" : "OK");
        else print("%s%s  %s", mark, hex(sum), escaped);
    }

    private static String hex(ByteString bytes) {
        return HexFormat.of().formatHex(bytes.toByteArray());
    }
}
