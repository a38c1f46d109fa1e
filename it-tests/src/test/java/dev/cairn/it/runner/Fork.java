package dev.cairn.it.runner;

import dev.cairn.it.runner.Outcome.Result;
import java.io.IOException;
import java.io.PrintStream;
import java.lang.reflect.Method;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.LocalTime;
import java.time.ZoneId;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import org.junit.platform.commons.support.HierarchyTraversalMode;
import org.junit.platform.commons.support.ReflectionSupport;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.ClassSource;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.TagFilter;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/// The JVM of one [Job]. Its output is the job's log, and it ends with 0 when all tests have had their turn, whatever their outcomes.
final class Fork implements TestExecutionListener {
    private final Consumer<Outcome> outcomes;
    /// Tests may replace `System.out`.
    private final PrintStream log = System.out;
    private final Map<TestIdentifier, Long> beganNanos = new ConcurrentHashMap<>();

    Fork(Consumer<Outcome> outcomes) {
        this.outcomes = outcomes;
    }

    /// @param arguments the file for the outcomes, the [Job.Part], and the job's selectors
    static void main(String[] arguments) throws IOException, ClassNotFoundException {
        LauncherDiscoveryRequestBuilder request = LauncherDiscoveryRequestBuilder.request();
        Job.Part part = Job.Part.valueOf(arguments[1]);
        if (part != Job.Part.WHOLE) {
            request.filters(part == Job.Part.QUICK ? TagFilter.excludeTags(Plan.SLOW) : TagFilter.includeTags(Plan.SLOW));
        }
        for (String selector : List.of(arguments).subList(2, arguments.length)) {
            select(request, selector);
        }
        try (var outcomes = new PrintStream(arguments[0], StandardCharsets.UTF_8)) {
            LauncherFactory.create().execute(request.build(), new Fork(outcome -> outcomes.println(outcome.line())));
        }
        // Tests leave threads behind.
        System.exit(0);
    }

    private static void select(LauncherDiscoveryRequestBuilder request, String selector) throws ClassNotFoundException {
        Class<?> type = type(selector);
        if (selector.contains("#")) {
            methods(selector).forEach(method -> request.selectors(DiscoverySelectors.selectMethod(type, method)));
        } else {
            request.selectors(DiscoverySelectors.selectClass(type));
        }
    }

    private static Class<?> type(String selector) throws ClassNotFoundException {
        return Class.forName(selector.replaceFirst("#.*", ""), false, Fork.class.getClassLoader());
    }

    static List<Method> methods(String selector) throws ClassNotFoundException {
        String pattern = selector.contains("#") ? selector.substring(selector.indexOf('#') + 1) : "*";
        return ReflectionSupport.findMethods(type(selector), found -> Plan.matchesPattern(pattern, found.getName()),
                HierarchyTraversalMode.TOP_DOWN);
    }

    @Override
    public void executionStarted(TestIdentifier test) {
        beganNanos.put(test, System.nanoTime());
        long cpuMillis = ProcessHandle.current().info().totalCpuDuration().orElse(Duration.ZERO).toMillis();
        log.println("=== " + LocalTime.now(ZoneId.systemDefault()) + " cpu=" + cpuMillis + "ms " + name(test) + " "
                + test.getDisplayName());
    }

    @Override
    public void executionSkipped(TestIdentifier test, String reason) {
        record(Result.SKIPPED, test, reason);
    }

    @Override
    public void executionFinished(TestIdentifier test, TestExecutionResult result) {
        Throwable cause = result.getThrowable().orElse(null);
        switch (result.getStatus()) {
            case SUCCESSFUL -> {
                if (test.isTest()) {
                    record(Result.PASSED, test, "");
                }
            }
            case ABORTED -> record(Result.SKIPPED, test, cause == null ? "" : String.valueOf(cause.getMessage()));
            case FAILED -> {
                log.println("=== FAILED " + name(test) + " " + test.getDisplayName());
                if (cause != null) {
                    cause.printStackTrace(log);
                }
                record(Result.FAILED, test, describe(test, cause));
            }
        }
    }

    private static String describe(TestIdentifier test, Throwable cause) {
        // The name of a repetition or of a parameter's turn says which seed or value it was.
        String turn = test.getUniqueIdObject().getLastSegment().getType().contains("invocation") ? test.getDisplayName() + ": " : "";
        return turn + (cause instanceof AssertionError && cause.getMessage() != null ? cause.getMessage().strip() : String.valueOf(cause));
    }

    private void record(Result result, TestIdentifier test, String message) {
        long nowNanos = System.nanoTime();
        outcomes.accept(new Outcome(result, name(test), message, Duration.ofNanos(nowNanos - beganNanos.getOrDefault(test, nowNanos))));
    }

    private static String name(TestIdentifier test) {
        String name = switch (test.getSource().orElse(null)) {
            case MethodSource method -> method.getClassName() + "#" + method.getMethodName();
            case ClassSource type -> type.getClassName();
            case null, default -> test.getDisplayName();
        };
        return name.substring(name.lastIndexOf('.') + 1);
    }
}
