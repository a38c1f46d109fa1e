package dev.cairn.node.cli.files;

import static java.nio.charset.StandardCharsets.UTF_8;

import dev.cairn.linux.FileNames;
import dev.cairn.node.cli.Environment;
import dev.cairn.text.Printable;
import dev.cairn.text.Reason;
import dev.cairn.trees.mirror.SourceAddress;
import dev.cairn.trees.mirror.SourceLink;
import dev.cairn.util.RateLimit;
import dev.cairn.util.Threads;
import java.io.FilterInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.time.Duration;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.NullMarked;
import picocli.CommandLine.Option;

/// Starts `cairn mirror serve` through ssh, and limits the rate of what comes from there.
@NullMarked
final class SshLink implements SourceLink {
    private static final int MESSAGE_CHARS_MAX = 600;
    private static final Duration ENDS_WITHIN = Duration.ofSeconds(2);
    private static final Duration BURST = Duration.ofMillis(100);
    /// Without these, a dead link or a prompt would hold the mirror's lock for ever. A forwarded agent would give the source a login.
    private static final String SSH_OPTIONS = " -Tax -o BatchMode=yes -o ConnectTimeout=60 -o ServerAliveInterval=30";

    static final class Options {
        @Option(names = {"-e", "--ssh"}, paramLabel = "COMMAND",
                description = "The shell command that runs ssh, with any options, such as 'ssh -i KEY -p 2222'. Default: ssh.")
        String command = "ssh";
    }

    private final Process process;
    private final Thread errorReader;
    private final long bytesPerSecond;
    private final RateLimit limit = new RateLimit(System.nanoTime());
    private volatile String lastWords = "";

    /// @param bytesPerSecond 0 for no limit
    SshLink(Options options, SourceAddress source, long bytesPerSecond, Environment environment) throws IOException {
        this.bytesPerSecond = bytesPerSecond;
        var builder = new ProcessBuilder("/bin/sh", "-c", "exec " + options.command + SSH_OPTIONS + " -- \"$@\"", "sh",
                source.host().replaceAll("[\\[\\]]", ""), "cairn", "mirror", "serve", FileNames.shellWord(FileNames.text(source.dir())));
        builder.environment().putAll(environment.variables());
        process = builder.start();
        errorReader = Threads.start("cairn-ssh-errors", this::readErrors);
    }

    private void readErrors() {
        var buffer = new char[MESSAGE_CHARS_MAX];
        var text = new StringBuilder();
        try (var errors = process.errorReader(UTF_8)) {
            for (int count; (count = errors.read(buffer)) > 0; ) {
                text.append(buffer, 0, count).delete(0, Math.max(0, text.length() - MESSAGE_CHARS_MAX));
                lastWords = text.toString();
            }
        } catch (IOException e) {
            lastWords = text + " " + Reason.of(e);
        }
    }

    /// The protocol has its own end, so the end of the stream is always a failure, which ssh explains.
    private IOException ended() {
        try {
            errorReader.join(ENDS_WITHIN);
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
        }
        return new IOException("no connection to the source"
                + (lastWords.isBlank() ? "" : ": " + Printable.of(lastWords.strip().replaceAll("\\s+", " "))));
    }

    @Override
    public InputStream input() {
        return new FilterInputStream(process.getInputStream()) {
            @Override
            public int read(byte[] into, int offset, int length) throws IOException {
                int count = super.read(into, offset, length);
                if (count < 0) {
                    throw ended();
                }
                long nowNanos = System.nanoTime();
                LockSupport.parkNanos(limit.charge(bytesPerSecond, count, nowNanos - BURST.toNanos(), nowNanos));
                return count;
            }
        };
    }

    @Override
    public OutputStream output() {
        return process.getOutputStream();
    }

    /// A wrapper's children would keep the pipes open.
    @Override
    public void close() {
        process.descendants().forEach(ProcessHandle::destroy);
        process.destroy();
    }
}
