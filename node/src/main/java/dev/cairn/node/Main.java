package dev.cairn.node;

import dev.cairn.linux.Architecture;
import dev.cairn.linux.ServiceCalls;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.config.HeapSize;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.restart.Successor;
import dev.cairn.node.restart.SuccessorCheck;
import java.nio.file.Path;
import java.util.List;

/// Where the JVM starts.
public final class Main {
    private Main() {}

    public static void main(String[] args) {
        Architecture.refusal().ifPresent(why -> {
            System.err.println("cairn: " + why);
            System.exit(Cairn.FAILED);
        });
        int code;
        try {
            if (runsNode(List.of(args))) ServiceCalls.markAllThreadsAsIoFlushers();
            code = switch (args.length == 0 ? "" : args[0]) {
                case "heap-size" -> printHeapSize(args[1]);
                case "train-node" -> Training.run(true);
                case "train-commands" -> Training.run(false);
                // `node`, for a command that waits for it: without the option parser, which takes a fifth of a node's start.
                case "node-in-background" -> switch (args[1]) {
                    case Successor.CHECK -> new SuccessorCheck(new StateDirectory(Path.of(args[2]))).run();
                    case Successor.RESUME -> NodeRunner.resume(new StateDirectory(Path.of(args[2])), System.getenv());
                    default -> NodeRunner.run(NodeConfig.load(Path.of(args[1])), Path.of(args[1]).toAbsolutePath(), System.getenv());
                };
                case "up", "mount", "restart" -> {
                    int mounted = Commands.run(args);
                    if (mounted == Cairn.OK) Training.startInBackgroundIfWanted();
                    yield mounted;
                }
                default -> Commands.run(args);
            };
        } catch (Throwable e) {
            // Nothing may leave a half-dead process behind that nobody restarts.
            System.err.println("cairn: " + e);
            e.printStackTrace();
            code = Cairn.FAILED;
        }
        // Libraries have threads that would keep the process.
        System.exit(code);
    }

    private static int printHeapSize(String text) {
        try {
            System.out.println(HeapSize.forJvm(text));
            return Cairn.OK;
        } catch (IllegalArgumentException e) {
            System.err.println("cairn: " + StateDirectory.HEAP_VARIABLE + ": " + e.getMessage());
            return Cairn.FAILED;
        }
    }

    private static boolean runsNode(List<String> args) {
        return switch (args.isEmpty() ? "" : args.getFirst()) {
            case "node", "node-in-background" -> true;
            case "mount" -> args.contains("-f") || args.contains("--foreground");
            default -> false;
        };
    }
}
