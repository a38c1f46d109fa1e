package dev.cairn.fuse.calls;

import dev.cairn.linux.ChildProcess;
import dev.cairn.linux.ProcFiles;
import dev.cairn.util.Threads;
import java.io.IOException;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongSupplier;
import java.util.regex.Pattern;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Finds out whether one running Ganesha judges its clients by ACLs, and in the way that `Acl.withheldFromTranslation` describes.
/// In any doubt, the answer is no. Safe for all threads.
@NullMarked
final class GaneshaProcess {
    private static final Logger LOG = LoggerFactory.getLogger(GaneshaProcess.class);
    /// A reload can change the configuration.
    private static final Duration ANSWER_KEPT = Duration.ofSeconds(2);
    private static final Duration ANSWER_WITHIN = Duration.ofSeconds(30);
    /// Another version may translate ACLs differently.
    private static final String KNOWN_VERSION = "libganesha_nfsd.so.6.5";
    /// The module has this function only if it was built to read ACLs. `Disable_ACL` does not keep it from checking them.
    private static final String TRANSLATION = "posix_acl_2_fsal_acl";
    private static final int INCLUDES_DEEP_MAX = 8;
    private static final Pattern INCLUDE = Pattern.compile("\\s*%include\\s+\"?([^\"]*?)\"?\\s*");
    private static final Pattern NO_CACHE =
            Pattern.compile("(?i)\\bEXPORT_DEFAULTS\\s*\\{[^{}]*\\bAttr_Expiration_Time\\s*=\\s*0\\s*;");
    private static final Pattern CACHE = Pattern.compile("(?i)\\bAttr_Expiration_Time\\b(?!\\s*=\\s*0\\s*;)");

    private final Path process;
    private final LongSupplier nanos;
    // The following fields are guarded by this.
    private CompletableFuture<Boolean> answer = CompletableFuture.completedFuture(false);
    private long expiresNanos;
    private Optional<String> logged = Optional.empty();
    /// A corrected file says nothing about what the process has loaded, or has cached before.
    private volatile boolean mayHaveCached;

    /// @param process its directory in /proc
    GaneshaProcess(Path process, LongSupplier nanos) {
        this.process = process;
        this.nanos = nanos;
        expiresNanos = nanos.getAsLong();
    }

    /// @param beforeWaiting may throw, and the look then goes on
    boolean readsAcls(Runnable beforeWaiting) {
        var latest = latestAnswer();
        if (!latest.isDone()) {
            beforeWaiting.run();
        }
        return Threads.await(latest, ANSWER_WITHIN) && !latest.isCompletedExceptionally() && latest.join();
    }

    /// Another thread looks, because these files of /proc may wait for the process.
    synchronized CompletableFuture<Boolean> latestAnswer() {
        if (answer.isDone() && nanos.getAsLong() - expiresNanos >= 0) {
            answer = CompletableFuture.supplyAsync(() -> note(doubt()), Threads.each("cairn-ganesha"));
        }
        return answer;
    }

    private synchronized boolean note(Optional<String> doubt) {
        expiresNanos = nanos.getAsLong() + ANSWER_KEPT.toNanos();
        if (doubt.isPresent() && !doubt.equals(logged)) {
            LOG.info("NFS refuses whatever an ACL withholds from anybody, because {} {}; see docs/guides/nfs.md",
                    ProcFiles.describe(process), doubt.get());
        }
        logged = doubt;
        return doubt.isEmpty();
    }

    private Optional<String> doubt() {
        if (loaded(KNOWN_VERSION).isEmpty()) {
            return Optional.of("is not known to be version 6.5");
        }
        if (loaded("libfsalvfs.so").filter(module -> ProcFiles.text(module).contains(TRANSLATION)).isEmpty()) {
            return Optional.of("was built without ACLs");
        }
        var arguments = List.of(ProcFiles.text(process.resolve("cmdline")).split("\0", -1));
        int option = arguments.lastIndexOf("-f");
        try {
            var config = config(Path.of(option < 0 ? "" : arguments.get(option + 1)), 0);
            // A listing fills Ganesha's cache with attributes that lack the ACL, and the mode then decides.
            if (!NO_CACHE.matcher(config).find() || CACHE.matcher(config).find()) {
                mayHaveCached = true;
            }
            return Optional.of("may cache attributes: set Attr_Expiration_Time = 0 in EXPORT_DEFAULTS, and restart it")
                    .filter(_ -> mayHaveCached);
        } catch (IOException | InvalidPathException e) {
            return Optional.of("has a configuration that cannot be checked (%s)".formatted(e.getMessage()));
        }
    }

    /// The link leads to the file that the process has loaded, even if an update has replaced it since.
    private Optional<Path> loaded(String library) {
        return ProcFiles.entries(process.resolve("map_files")).filter(mapping -> ProcFiles.link(mapping)
                .filter(file -> file.endsWith(library) || file.endsWith(library + " (deleted)")).isPresent()).findFirst();
    }

    /// The text with its included files, and without comments. A child reads it, because it may lie on this node's own mount.
    private String config(Path file, int depth) throws IOException {
        if (!file.isAbsolute() || depth > INCLUDES_DEEP_MAX) {
            throw new IOException("-f names no absolute path, or the files include each other");
        }
        var text = new StringBuilder();
        for (var line : ChildProcess.run(List.of("cat", process.resolve("root") + file.toString()), ANSWER_WITHIN).orThrow("cat")
                .lines().map(whole -> whole.replaceFirst("^((?:[^\"'#]++|\"[^\"]*+\"|'[^']*+')*+)#.*", "$1")).toList()) {
            var include = INCLUDE.matcher(line);
            if (include.matches()) {
                text.append(config(file.resolveSibling(include.group(1)), depth + 1));
            } else if (line.matches(".*%(include|dir|url)\\b.*")) {
                throw new IOException("Cairn does not follow " + line.strip());
            } else {
                text.append(line).append('\n');
            }
        }
        return text.toString();
    }
}
