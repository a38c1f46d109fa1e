package dev.cairn.node.notify;

import static java.nio.charset.StandardCharsets.UTF_8;

import dev.cairn.linux.ChildProcess;
import dev.cairn.linux.ProcFiles;
import dev.cairn.linux.SystemdScope;
import dev.cairn.linux.TrustedPath;
import dev.cairn.node.config.NotifyTarget;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.NullMarked;

/// One message for the operator.
@NullMarked
record Notification(String subject, String body) {
    private static final int SUBJECT_CHARS_MAX = 200;
    private static final int LINE_BYTES_MAX = 998;
    /// A character has up to four bytes.
    private static final Pattern LONG_LINE = Pattern.compile("(?m)(?:^|\\G)(?=.{241})(.{1,239} |.{240})");

    /// Names of machines and files are arbitrary, and must not end a header or begin a line.
    Notification {
        subject = subject.substring(0, Math.min(subject.length(), SUBJECT_CHARS_MAX)).replaceAll("[^ -~]|=(?=\\?)", "_");
    }

    static Notification of(String headline, List<String> lines) {
        return new Notification("Cairn on " + ProcFiles.hostName() + ": " + headline,
                lines.stream().map(line -> printable(line) + "\n").collect(Collectors.joining()));
    }

    static String printable(String text) {
        return text.replaceAll("[\\p{Cc}\\p{Zl}\\p{Zp}]", "?");
    }

    String asMail(NotifyTarget to) {
        return """
                To: %s
                Subject: %s
                Auto-Submitted: auto-generated
                MIME-Version: 1.0
                Content-Type: text/plain; charset=utf-8
                Content-Transfer-Encoding: 8bit

                %s""".formatted(to.text(), subject, body.lines().map(Notification::fitted).collect(Collectors.joining()));
    }

    /// A break inside a command would make a shell run only its first part, so a line is broken only where mail demands that.
    private static String fitted(String line) {
        return (line.getBytes(UTF_8).length <= LINE_BYTES_MAX ? line : LONG_LINE.matcher(line).replaceAll("$1\n    ")) + "\n";
    }

    void send(NotifyTarget to, Duration within) throws IOException {
        if (to.isProgram()) {
            TrustedPath.require(Path.of(to.text()));
        }
        var command = to.isProgram() ? List.of(to.text(), subject) : List.of("sendmail", "-i", to.text());
        // Most mailers deliver in a background child, which has to outlive a node whose start has failed.
        ChildProcess.run(SystemdScope.around(command), System.getenv(), to.isProgram() ? body : asMail(to), within)
                .orThrow(command.getFirst());
    }
}
