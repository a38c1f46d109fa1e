package dev.cairn.node.cli;

import com.google.protobuf.MessageOrBuilder;
import dev.cairn.block.Formats;
import dev.cairn.node.config.Advice;
import dev.cairn.node.config.ClientKey;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.proto.CommandRecord;
import dev.cairn.text.Bytes;
import dev.cairn.text.Json;
import dev.cairn.text.Reason;
import java.io.BufferedOutputStream;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.PrintStream;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Spec;

/// The command `cairn`: what all its subcommands share.
@Command(name = "cairn",
        description = "Cairn, a clustered archival file system.",
        synopsisSubcommandLabel = "COMMAND",
        footer = {"", "'cairn COMMAND --help' explains a command. A command that fails says why in",
            "one line and exits with 1, or with 2 after a usage error. CAIRN_DEBUG=1 adds", "the stack trace."})
public final class Cairn implements Callable<Integer> {
    public static final int OK = 0, FAILED = 1, USAGE = 2, NOT_RUNNING = 3;

    private final CommandSet commands;
    final Environment environment;

    @CommandLine.Option(names = {"-h", "--help"}, usageHelp = true, description = "Show this help and exit.")
    boolean help;

    @CommandLine.Option(names = "--version", versionHelp = true, description = "Print the version and exit.")
    boolean version;

    @Spec
    CommandSpec spec;

    Cairn(CommandSet commands, Environment environment) {
        this.commands = commands;
        this.environment = environment;
    }

    @Override
    public Integer call() {
        spec.commandLine().usage(environment.out());
        return USAGE;
    }

    /// Runs one command line in the environment of this process; returns its exit code.
    public static int run(CommandSet commands, String... args) {
        // Buffered: a walk may print a billion lines.
        var out = new PrintStream(new BufferedOutputStream(new FileOutputStream(FileDescriptor.out), 1 << 16), false);
        return run(commands, new Environment(Terminal.ifAt(1, out), Terminal.ifAt(2, System.err), System.getenv(), RawArguments.workingDirectory(),
                dev.cairn.fuse.admin.AdminIoctl::call), RawArguments.of(args));
    }

    public static int run(CommandSet commands, Environment environment, String... args) {
        var out = new java.io.PrintWriter(environment.out(), true);
        var err = new java.io.PrintWriter(environment.err(), true);
        int code = OptionTypes.register(commandLine(commands, environment, args), environment::parsePath)
                .setOut(out)
                .setErr(err)
                .setUsageHelpAutoWidth(false)
                // Otherwise a file named @x, which a wildcard has matched, would stand for the paths that are written in the file x.
                .setExpandAtFiles(false)
                .setCaseInsensitiveEnumValuesAllowed(true)
                .setAbbreviatedOptionsAllowed(false)
                .setOverwrittenOptionsAllowed(false)
                .setParameterExceptionHandler((e, _) -> {
                    var command = e.getCommandLine().getCommandSpec().qualifiedName();
                    environment.err().println(command + ": " + completed(e.getCommandLine(), oneLine(cause(environment, e))) + " (see " + command + " --help)");
                    if (environment.debug()) e.printStackTrace(err);
                    return USAGE;
                })
                .setExecutionExceptionHandler((e, line, _) -> {
                    environment.err().println(line.getCommandSpec().qualifiedName() + ": " + completed(line, oneLine(describe(e))));
                    if (environment.debug()) e.printStackTrace(err);
                    return e instanceof CommandFailure failure ? failure.exitCode() : FAILED;
                })
                .execute(args.length > 0 && args[0].equals("walk-inodes") ? Arrays.stream(args).map(Cairn::positionOfMinusOne).toArray(String[]::new) : args);
        if (environment.out().checkError() && code == OK) {
            environment.err().println("cairn: cannot write the output");
            return FAILED;
        }
        return code;
    }

    /// For the generators of man pages and completion; it cannot run a command.
    public static CommandLine allCommands(CommandSet commands) {
        return OptionTypes.register(commandLine(commands, null), Path::of);
    }

    /// Knows the subcommand that is called, or all of them where none is: finding out what all of them look like takes
    /// longer than most of them do.
    private static CommandLine commandLine(CommandSet commands, Environment environment, String... args) {
        var line = new CommandLine(new Cairn(commands, environment));
        line.getCommandSpec().version("cairn " + Formats.programVersion());
        var called = commands.subcommands().stream().filter(type -> args.length > 0 && name(type).equals(args[0])).toList();
        for (var type : called.isEmpty() ? commands.subcommands() : called) line.addSubcommand(type);
        for (var subcommand : line.getSubcommands().values()) {
            subcommand.<Subcommand>getCommand().configure(subcommand);
            describe(subcommand);
            subcommand.getSubcommands().values().forEach(Cairn::describe);
        }
        CommandIndex.addTo(line);
        return line;
    }

    private static void describe(CommandLine subcommand) {
        var usage = subcommand.getCommandSpec().usageMessage();
        usage.description(paragraphs(usage.description()));
    }

    /// Descriptions are broken where the source's lines end. picocli breaks them anew for the terminal, each by itself: what
    /// belongs together is put together before. Lines that begin with a space stay as they are.
    private static String[] paragraphs(String... lines) {
        var paragraphs = new ArrayList<String>();
        boolean goesOn = false;
        for (var text : lines) {
            boolean prose = !text.isBlank() && text.charAt(0) != ' ';
            if (prose && goesOn) paragraphs.add(paragraphs.removeLast() + " " + text);
            else paragraphs.add(text);
            goesOn = prose && !text.endsWith(":");
        }
        return paragraphs.toArray(String[]::new);
    }

    private static String name(Class<? extends Subcommand> type) {
        return type.getAnnotation(Command.class).name();
    }

    /// In a list of paths, picocli drops the converter's complaint, and only calls the argument unmatched.
    private static String cause(Environment environment, CommandLine.ParameterException wrong) {
        try {
            if (wrong instanceof CommandLine.UnmatchedArgumentException list && !list.isUnknownOption()) {
                list.getUnmatched().forEach(environment::parsePath);
            }
            return wrong.getMessage();
        } catch (IllegalArgumentException e) {
            return wrong.getMessage() + ": " + e.getMessage();
        }
    }

    // A position of walk-inodes may begin with -1, which would be read as an option.
    private static String positionOfMinusOne(String arg) {
        return arg.equals("-1") || arg.startsWith("-1.") ? "max" + arg.substring(2) : arg;
    }

    private static String describe(Exception e) {
        return switch (e) {
            case CommandFailure failure -> failure.getMessage();
            case dev.cairn.node.config.NodeConfig.Invalid invalid -> invalid.getMessage();
            case dev.cairn.quorum.journal.JournalException journal -> journal.getMessage();
            case java.io.IOException io when io.getMessage() != null -> Reason.of(io);
            case java.io.UncheckedIOException io -> io.getMessage() + ": " + io.getCause().getMessage();
            default -> "internal error: " + e + " (CAIRN_DEBUG=1 shows where)";
        };
    }

    private static String completed(CommandLine line, String message) {
        return line.getCommand() instanceof Subcommand command ? command.advice().complete(message) : message;
    }

    private static String oneLine(String text) {
        return text == null ? "no reason given" : ClientKey.masked(text).strip().replaceAll("\\s*\\R\\s*", " ");
    }

    /// What every subcommand is.
    public abstract static class Subcommand implements Callable<Integer> {
        @Spec
        public CommandSpec spec;

        @CommandLine.Option(names = "--help", usageHelp = true, description = "Show this help and exit.")
        boolean help;

        private int exitCode = OK;

        /// Ends with 0 unless it throws or has asked for another code.
        public abstract void run() throws Exception;

        @Override
        public final Integer call() throws Exception {
            try {
                CommandHistory.run(this);
            } catch (OutOfMemoryError e) {
                throw new CommandFailure("out of memory (%s) with a heap of %s; CAIRN_HEAP gives compare, mirror, check, recover, upgrade and up more"
                        .formatted(e.getMessage(), Bytes.human(Runtime.getRuntime().maxMemory())), e);
            }
            return exitCode;
        }

        /// Makes an event of a command that [CommandHistory] lists, after it has run.
        protected void record(CommandRecord command) {}

        /// The command goes on. Of several codes the highest counts.
        public void exitWith(int code) {
            exitCode = Math.max(exitCode, code);
        }

        /// For a failure that the output explains.
        public void failIf(boolean failed) {
            if (failed) exitWith(FAILED);
        }

        /// For what annotations cannot say.
        public void configure(CommandLine line) {}

        public Environment environment() {
            return ((Cairn) spec.root().userObject()).environment;
        }

        /// Runs a node in this process until the node ends, and takes its exit code.
        public void runNode(NodeConfig config, Path file) {
            exitWith(((Cairn) spec.root().userObject()).commands.node().run(config, file, environment().variables()));
        }

        /// Runs another command in this process, and returns its exit code.
        public int runCommand(String... words) {
            return runCommand(environment(), words);
        }

        public int runCommand(Environment environment, String... words) {
            return Cairn.run(((Cairn) spec.root().userObject()).commands, environment, words);
        }

        /// Prints one line. On a terminal, control characters in the arguments are escaped: see [Terminal].
        public void print(String format, Object... args) {
            Terminal.print(environment().out(), format + "\n", args);
        }

        /// For a text whose line breaks are meant.
        public void printLines(String text) {
            text.lines().forEach(line -> print("%s", line));
        }

        /// For `-print0`.
        public void printWithZero(String text) {
            Terminal.print(environment().out(), "%s\0", text);
        }

        /// Completes the commands in what this command says. A command that knows its mount or its node adds their paths.
        public Advice advice() {
            return environment().advice();
        }

        /// As [#print], for a line that names a command.
        public void advise(String format, Object... args) {
            print("%s", advice().complete(String.format(java.util.Locale.ROOT, format, args)));
        }

        /// Explains a table to a person. A script that reads the table's lines does not get this one.
        public void legend(String text) {
            if (printsToTerminal()) print("%s", text);
        }

        public boolean printsToTerminal() {
            return environment().out() instanceof Terminal;
        }

        /// The first column is text, the others are numbers.
        public void table(List<String[]> rows) {
            var widths = new int[rows.getFirst().length];
            for (var row : rows)
                for (int i = 0; i < row.length; i++) widths[i] = Math.max(widths[i], row[i].length());
            for (var row : rows) {
                var line = new StringBuilder();
                for (int i = 0; i < row.length; i++) {
                    var pad = " ".repeat(widths[i] - row[i].length());
                    line.append(i == 0 ? row[i] + pad : "  " + pad + row[i]);
                }
                print("%s", line);
            }
        }

        public void json(MessageOrBuilder message) {
            printLines(Json.pretty(message));
        }

        /// One object in each line, for lists that may be very long or have no end.
        public void jsonLine(MessageOrBuilder message) {
            environment().out().println(Json.line(message));
        }

        public Progress progress() {
            return new Progress(environment().err(), spec.qualifiedName());
        }

        /// Turns the parser's IllegalArgumentException into a usage error.
        public <T> T parsed(Supplier<T> parser) {
            return parsed(parser, why -> why);
        }

        /// @param complaint makes the message from the parser's
        public <T> T parsed(Supplier<T> parser, UnaryOperator<String> complaint) {
            try {
                return parser.get();
            } catch (IllegalArgumentException e) {
                throw usage(complaint.apply(e.getMessage()));
            }
        }

        /// For a path among arguments that the option parser takes as words.
        public Path absolutePath(String text) {
            return environment().absolute(parsed(() -> environment().parsePath(text)));
        }

        /// A wrong command line that the option parser could not see.
        public RuntimeException usage(String message) {
            return new CommandLine.ParameterException(spec.commandLine(), message);
        }
    }

    /// A command that only names others. Alone it prints its help.
    public abstract static class Group extends Subcommand {
        @Override
        public void run() {
            spec.commandLine().usage(environment().out());
            exitWith(USAGE);
        }
    }
}
