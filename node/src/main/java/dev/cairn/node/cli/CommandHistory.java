package dev.cairn.node.cli;

import static java.nio.charset.StandardCharsets.UTF_8;

import dev.cairn.node.config.ThisUser;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.CommandRecord;
import dev.cairn.text.Reason;
import dev.cairn.transaction.Errno;
import java.io.IOException;
import java.nio.file.Path;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;

/// Describes the running command for the events, without its secrets.
///
/// A node knows which orders over HTTP change the volume. The commands that work through a mount or on a stopped volume are listed here.
/// The mount records a weakened protection by itself, whichever program asks: see [dev.cairn.fuse.calls.ProtectionRules].
@NullMarked
public final class CommandHistory {
    /// Each with the arguments of which one makes it a change. Without any, it always is one.
    static final Map<String, List<String>> CHANGES = Stream.of("snapshot create", "snapshot delete", "snapshot restore",
                    "snapshot hold", "snapshot release",
                    "snapshot guard", "snapshot alarm: --dismiss --limit",
                    "snapshot schedule: --hourly --daily --monthly --pause --resume",
                    "changes: --forget", "quota: set change remove", "project", "retain: --until --end",
                    "tier add", "tier remove", "tier forget", "tier key change", "tier confirm", "tier settings: --apply",
                    "mirror pull: --resync", "mirror promote", "mirror forget",
                    "gateway enable", "gateway disable", "gateway move", "gateway reload", "gateway user add", "gateway user remove",
                    "gateway key add", "gateway key remove",
                    "recover", "check: --repair", "upgrade", "secret: --new", "quorum")
            .map(row -> row.split(": ", 2))
            .collect(Collectors.toMap(row -> "cairn " + row[0], row -> row.length == 1 ? List.of() : List.of(row[1].split(" ", -1))));
    private static final Pattern SECRET_LABEL = Pattern.compile("TOKEN|COMMAND|OPTIONS");
    private static final Pattern PATH_LABEL = Pattern.compile("DIR|PATH|FILE|TREE|SOURCE|TARGET");
    private static final Pattern URL_SECRETS = Pattern.compile("(?s)(?<=://).*(?=@)|(?<=\\?).*");
    private static final String HIDDEN = "***";
    /// A record has to fit into an ioctl.
    private static final int ARGUMENTS_BYTES_MAX = 2000;
    /// A command gives some orders from threads of its own, and tests run several commands in one process.
    private static final ThreadLocal<@Nullable CommandRecord> RUNNING = new InheritableThreadLocal<>();

    private CommandHistory() {}

    public static Optional<CommandRecord> running() {
        return Optional.ofNullable(RUNNING.get());
    }

    /// A command that another one runs is a part of that one.
    static void run(Cairn.Subcommand command) throws Exception {
        var outer = RUNNING.get();
        var record = outer != null ? outer : describe(command.spec, command.environment().variables());
        RUNNING.set(record);
        try {
            command.run();
            if (outer == null && isChange(command.spec)) {
                command.record(record);
            }
        } finally {
            RUNNING.set(outer);
        }
    }

    static boolean isChange(CommandSpec spec) {
        var parsed = spec.commandLine().getParseResult();
        var needed = CHANGES.get(spec.qualifiedName());
        return needed != null && !parsed.hasMatchedOption("--dry-run") && (needed.isEmpty() || needed.stream().anyMatch(word ->
                word.startsWith("--") ? parsed.hasMatchedOption(word)
                        : parsed.matchedPositional(0).originalStringValues().stream().anyMatch(word::equalsIgnoreCase)));
    }

    static CommandRecord describe(CommandSpec spec, Map<String, String> variables) {
        var name = System.getProperty("user.name", "?");
        var user = name.equals("?") ? "uid " + Integer.toUnsignedString(ThisUser.uid()) : name;
        var invoker = variables.get("SUDO_USER");
        var record = CommandRecord.newBuilder().setId(ThreadLocalRandom.current().nextLong()).setName(spec.qualifiedName())
                .setUser(invoker == null || invoker.equals(user) ? user : "%.64s as %s".formatted(invoker, user));
        int leftBytes = ARGUMENTS_BYTES_MAX;
        for (var argument : new LinkedHashSet<>(spec.commandLine().getParseResult().matchedArgs())) {
            for (var word : words(argument)) {
                leftBytes -= word.getBytes(UTF_8).length + 2;
                if (leftBytes < 0) {
                    return record.addPaths("...").build();
                }
                if (word.contains("/") || PATH_LABEL.matcher(argument.paramLabel()).find()) {
                    record.addPaths(word);
                } else {
                    record.addArguments(word);
                }
            }
        }
        return record.build();
    }

    private static List<String> words(ArgSpec argument) {
        var name = argument instanceof OptionSpec option ? option.longestName() : "";
        if (argument.isOption() && argument.arity().max() == 0) {
            return List.of(name);
        }
        return argument.originalStringValues().stream().limit(ARGUMENTS_BYTES_MAX)
                .map(value -> SECRET_LABEL.matcher(argument.paramLabel()).find() ? HIDDEN
                        : value.contains("://") ? URL_SECRETS.matcher(value).replaceAll(HIDDEN) : value)
                .map(value -> name.isEmpty() ? value : name + "=" + value).toList();
    }

    /// An older node does not know the request, and an ordinary user changes only files.
    public static void recordAt(Cairn.Subcommand command, Path path, CommandRecord record) {
        try {
            var reply = command.environment().volume().call(path, AdminRequest.newBuilder().setRecordCommand(record).build());
            if (reply.getErrno() == Errno.EAGAIN.number()) {
                warn(command, reply.getWhy());
            }
        } catch (IOException e) {
            if (ThisUser.isRoot()) {
                warn(command, Reason.of(e));
            }
        }
    }

    public static void warn(Cairn.Subcommand command, String why) {
        command.progress().warn("the command is done, but missing from the events: " + why);
    }
}
