package dev.cairn.it.runner;

import dev.cairn.it.runner.Job.Kind;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import java.util.regex.Pattern;

/// Chooses the tests that a command line asks for, and groups them into jobs.
final class Plan {
    static final String SLOW = "slow";
    private static final String EXCLUSIVE = "exclusive";
    private static final String CLUSTER = "cluster";
    private static final String BACKGROUND = "background";
    /// The tag of classes whose mounts live in the JVM of the test.
    private static final String EMBEDDED = "embedded";
    private static final String WHOLE_SYSTEM = "it-tests";
    private static final String FEWER_NAMES = "-Dcairn.posix.names=6000";
    /// The initials of the classes that share a JVM.
    private static final List<String> BATCHES = List.of("A-D", "E-K", "L-N", "O-Q", "R", "S", "T", "U-Z");
    /// These classes share one volume.
    private static final String POSIX = "dev.cairn.it.posix.";

    /// @param tags those of the class itself; its methods may have more
    record TestClass(String module, String name, Set<String> tags) {
        String simpleName() {
            return name.substring(name.lastIndexOf('.') + 1);
        }

        boolean isOneOf(String... simpleNames) {
            return List.of(simpleNames).contains(simpleName());
        }
    }

    private Plan() {}

    /// @throws IllegalArgumentException when a name matches nothing
    static List<Job> of(List<TestClass> classes, Options options) {
        if (options.skipTests()) {
            return List.of();
        }
        for (String name : options.names()) {
            if (classes.stream().noneMatch(type -> matches(type, name))) {
                throw new IllegalArgumentException("no module or test class is called " + name);
            }
        }
        if (options.onlySearches()) {
            return List.of(search(classes, options));
        }
        Map<String, Job> jobs = new LinkedHashMap<>();
        for (TestClass type : classes) {
            List<String> selectors = selectors(type, options);
            if (!selectors.isEmpty()) {
                jobs.computeIfAbsent(jobName(type, options),
                        name -> new Job(type.module(), name, new ArrayList<>(), List.of(), kind(type)))
                        .selectors().addAll(selectors);
            }
        }
        List<Job> plan = new ArrayList<>(jobs.values());
        if (options.all() && options.names().isEmpty()) {
            plan.addAll(furtherPasses(classes));
        }
        if (options.searches()) {
            plan.add(search(classes, options));
        }
        // The longest job must not begin last, or it would end alone.
        plan.sort(Comparator.comparing(job -> !job.name().endsWith(".StressTest")));
        return plan;
    }

    private static Job search(List<TestClass> classes, Options options) {
        List<String> selectors = classes.stream().flatMap(type -> selectors(type, options).stream()).toList();
        return new Job(WHOLE_SYSTEM, Job.SEARCH, selectors, List.of(), Kind.DETERMINISTIC);
    }

    static boolean matchesPattern(String pattern, String text) {
        return text.matches(Pattern.quote(pattern).replace("*", "\\E.*\\Q"));
    }

    private static boolean matches(TestClass type, String name) {
        String pattern = name.split("#")[0];
        // Measurements have other names than tests, and run only when they are asked for by name.
        return pattern.equals(type.simpleName()) || pattern.equals(type.name())
                || (isTest(type) && (pattern.equals(type.module()) || matchesPattern(pattern, type.simpleName())));
    }

    private static boolean isTest(TestClass type) {
        return type.name().endsWith("Test") && !type.name().endsWith("UnderTest");
    }

    private static List<String> selectors(TestClass type, Options options) {
        if (options.names().isEmpty()) {
            return isTest(type) && (options.includesSlow() || !type.tags().contains(SLOW)) ? List.of(type.name()) : List.of();
        }
        return options.names().stream().filter(name -> matches(type, name))
                .map(name -> type.name() + (name.contains("#") ? name.substring(name.indexOf('#')) : "")).toList();
    }

    private static boolean sharesPosixVolume(TestClass type) {
        return type.name().startsWith(POSIX) && !type.tags().contains(EXCLUSIVE);
    }

    /// A JVM's start costs as much as two nodes', so the ordinary tests of the whole system share a few.
    private static boolean isBatched(TestClass type) {
        return kind(type) == Kind.ORDINARY && type.tags().contains(SLOW) && jobName(type).equals(WHOLE_SYSTEM + "." + type.simpleName());
    }

    private static String batchName(TestClass type) {
        return WHOLE_SYSTEM + "." + BATCHES.stream().filter(initials -> type.simpleName().matches("[" + initials + "].*")).findFirst()
                .orElseThrow();
    }

    private static String jobName(TestClass type, Options options) {
        if (options.all() && kind(type) == Kind.BACKGROUND) {
            // What has found no gap runs last, and one long job would leave a CPU idle then.
            return type.module() + "." + type.simpleName();
        }
        return options.names().isEmpty() && isBatched(type) ? batchName(type) : jobName(type);
    }

    private static String jobName(TestClass type) {
        if (sharesPosixVolume(type)) {
            return WHOLE_SYSTEM + ".posix";
        }
        if (type.tags().contains(EMBEDDED)) {
            return WHOLE_SYSTEM + "." + EMBEDDED;
        }
        if (type.tags().contains(BACKGROUND)) {
            return type.module() + "." + BACKGROUND;
        }
        boolean slow = type.tags().contains(SLOW);
        if (type.tags().contains(EXCLUSIVE) || type.simpleName().equals("SmokeTest") || (slow && type.module().equals(WHOLE_SYSTEM))) {
            return type.module() + "." + type.simpleName();
        }
        return type.module() + (slow ? ".slow" : "");
    }

    private static Kind kind(TestClass type) {
        if (type.tags().contains(EXCLUSIVE)) {
            return Kind.EXCLUSIVE;
        }
        if (type.tags().contains(CLUSTER)) {
            return Kind.CLUSTER;
        }
        if (type.tags().contains(BACKGROUND)) {
            return Kind.BACKGROUND;
        }
        return jobName(type).equals(type.module()) ? Kind.DETERMINISTIC : Kind.ORDINARY;
    }

    /// What depends on the transport, the layout or the kernel runs once more with another one.
    private static List<Job> furtherPasses(List<TestClass> classes) {
        return List.of(
                pass("io-uring", Kind.EXCLUSIVE, classes,
                        type -> (sharesPosixVolume(type) && !type.isOneOf("DifferentialTest"))
                                || type.isOneOf("StreamTest", "KillLoopTest"),
                        "-Dcairn.transport=io-uring", "-Dcairn.kills=1", FEWER_NAMES),
                // In a cluster the kernel's caches end with the lease, so the counts of requests depend on timing.
                pass("posix-cluster", Kind.CLUSTER, classes, type -> sharesPosixVolume(type) && !type.isOneOf("RequestCountTest"),
                        "-Dcairn.posix.cluster=true", "-Dcairn.kernel=6.1", FEWER_NAMES),
                // Parity changes only how contents are stored.
                pass("posix-parity", Kind.ORDINARY, classes, type -> sharesPosixVolume(type)
                        && type.isOneOf("AllocateTest", "DifferentialTest", "DirectIoTest", "LengthTest", "MapTest", "OpenTest"),
                        "-Dcairn.posix.parity=true"),
                pass("older-kernel", Kind.ORDINARY, classes, type -> type.isOneOf("CoherenceTest", "SharedViewsTest", "OfflineTest",
                        "RefusedWritesTest", "RemoteTruncateTest", "MappedTruncateTest", "LossTest"), "-Dcairn.kernel=6.1"));
    }

    private static Job pass(String name, Kind kind, List<TestClass> classes, Predicate<TestClass> wanted, String... properties) {
        List<String> selectors = classes.stream().filter(Plan::isTest).filter(wanted).map(TestClass::name).toList();
        return new Job(WHOLE_SYSTEM, WHOLE_SYSTEM + "." + name, selectors, List.of(properties), kind);
    }
}
