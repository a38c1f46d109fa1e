package dev.cairn.it.runner;

import dev.cairn.it.runner.Job.Kind;
import dev.cairn.it.runner.Job.Part;
import dev.cairn.it.runner.TestClass.SplitMethod;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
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
    /// The tag of classes whose slow tests encrypt gigabytes, or compute for minutes. The optimising compiler slows shorter jobs down.
    private static final String OPTIMISED = "optimised";
    private static final String WHOLE_SYSTEM = "it-tests";
    private static final String FEWER_NAMES = "-Dcairn.posix.names=6000";
    /// These classes share one volume.
    private static final String POSIX = "dev.cairn.it.posix.";
    private static final Pattern OLD_ROLLING_UPGRADE = Pattern.compile("it-tests\\.RollingUpgradeTest\\.\\w+FromVersion0[1-6]\\D*");
    /// A class belongs to the first part that matches the start of its name.
    private static final List<EmbeddedPart> EMBEDDED_PARTS = List.of(
            new EmbeddedPart("-mirrors.faults", Pattern.compile("Mirror(Failure|Healing|Mishaps)")),
            new EmbeddedPart("-mirrors", Pattern.compile("Mirror")),
            new EmbeddedPart(".mass-change", Pattern.compile("MassChange")),
            new EmbeddedPart(".snapshots", Pattern.compile("Snapshot|TakeBack")),
            new EmbeddedPart(".archive", Pattern.compile("Archive|Changes|Compare|Offline|Retention|Sweep|Tier|Undelete")));

    private record EmbeddedPart(String suffix, Pattern classes) {}

    private Plan() {}

    /// @throws IllegalArgumentException when a name matches nothing
    static List<Job> of(List<TestClass> classes, Options options) {
        if (options.skipTests()) {
            return List.of(Job.LINT);
        }
        if (options.part() == Part.QUICK) {
            requireMatches(options, "module or test class", name -> classes.stream().anyMatch(type -> matches(type, name)));
        }
        if (options.onlySearches()) {
            return List.of(search(classes, options));
        }
        Map<String, Job> jobs = new LinkedHashMap<>();
        for (TestClass type : classes) {
            for (Job job : jobsOf(type, options)) {
                jobs.merge(job.name(), job, (shared, more) -> {
                    shared.selectors().addAll(more.selectors());
                    return shared;
                });
            }
        }
        List<Job> plan = new ArrayList<>(jobs.values());
        if (options.part() != Part.QUICK) {
            plan.addAll(furtherPasses(classes));
            plan.add(Job.LINT);
            requireMatches(options, "job", name -> plan.stream().anyMatch(job -> matches(job, name)));
            plan.removeIf(job -> !options.names().isEmpty() && options.names().stream().noneMatch(name -> matches(job, name)));
        }
        if (options.searches()) {
            plan.add(search(classes, options));
        }
        return Collections.unmodifiableList(plan);
    }

    /// The rolling upgrades from versions 0.1 to 0.6 run only by name, or in their turn within a budget.
    static boolean leavesOut(Job job, Options options) {
        return options.names().isEmpty() && options.budget().isEmpty() && OLD_ROLLING_UPGRADE.matcher(job.name()).matches();
    }

    private static void requireMatches(Options options, String what, Predicate<String> hasMatch) {
        for (String name : options.names()) {
            if (!hasMatch.test(name)) {
                throw new IllegalArgumentException("no " + what + " is called " + name);
            }
        }
    }

    /// Classes whose jobs have the same name share a JVM.
    private static List<Job> jobsOf(TestClass type, Options options) {
        List<String> selectors = selectors(type, options);
        if (selectors.isEmpty()) {
            return List.of();
        }
        if (options.selectsClasses()) {
            return List.of(job(type, jobName(type), selectors, Part.WHOLE));
        }
        List<Job> jobs = new ArrayList<>();
        boolean slow = type.tags().contains(SLOW);
        if (!slow && options.part() != Part.SLOW) {
            jobs.add(job(type, jobName(type), selectors, Part.QUICK));
        }
        if (type.hasSlowTests() && options.part() != Part.QUICK) {
            if (!slow) {
                jobs.add(job(type, ownName(type) + "." + SLOW, selectors, Part.SLOW));
            } else if (type.splitMethods().isEmpty()) {
                jobs.add(job(type, jobName(type), selectors, Part.WHOLE));
            } else {
                type.splitMethods().forEach(method -> jobs.add(job(type, method)));
            }
        }
        return Collections.unmodifiableList(jobs);
    }

    private static Job job(TestClass type, String name, List<String> selectors, Part part) {
        return new Job(type.module(), name, new ArrayList<>(selectors), part, List.of(), kind(type, type.splitMethods()),
                part != Part.QUICK && type.tags().contains(OPTIMISED));
    }

    private static Job job(TestClass type, SplitMethod method) {
        return new Job(type.module(), ownName(type) + "." + method.name(), List.of(type.name() + "#" + method.name()), Part.WHOLE,
                List.of(), kind(type, List.of(method)), type.tags().contains(OPTIMISED));
    }

    private static Job search(List<TestClass> classes, Options options) {
        List<String> selectors = classes.stream().flatMap(type -> selectors(type, options).stream()).toList();
        return new Job(WHOLE_SYSTEM, Job.SEARCH, selectors, Part.WHOLE, List.of(), Kind.DETERMINISTIC);
    }

    static boolean matchesPattern(String pattern, String text) {
        return text.matches(Pattern.quote(pattern).replace("*", "\\E.*\\Q"));
    }

    /// A name stands for whole words of a job's name: `StressTest` and `it-tests` both choose `it-tests.StressTest.one_mount`.
    private static boolean matches(Job job, String name) {
        return matchesPattern("*." + name + ".*", "." + job.name() + ".");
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
        if (!options.selectsClasses()) {
            return isTest(type) ? List.of(type.name()) : List.of();
        }
        return options.names().stream().filter(name -> matches(type, name))
                .map(name -> type.name() + (name.contains("#") ? name.substring(name.indexOf('#')) : "")).toList();
    }

    private static boolean sharesPosixVolume(TestClass type) {
        return type.name().startsWith(POSIX) && !type.tags().contains(EXCLUSIVE);
    }

    private static String ownName(TestClass type) {
        return type.module() + "." + type.simpleName();
    }

    private static String jobName(TestClass type) {
        if (sharesPosixVolume(type)) {
            return WHOLE_SYSTEM + ".posix";
        }
        if (type.tags().contains(EMBEDDED) && !type.tags().contains(EXCLUSIVE)) {
            return WHOLE_SYSTEM + "." + EMBEDDED + embeddedSuffix(type.simpleName());
        }
        boolean slow = type.tags().contains(SLOW);
        if (type.tags().contains(BACKGROUND)) {
            return slow ? ownName(type) : type.module() + "." + BACKGROUND;
        }
        if (type.tags().contains(EXCLUSIVE) || type.simpleName().equals("SmokeTest") || (slow && type.module().equals(WHOLE_SYSTEM))) {
            return ownName(type);
        }
        return type.module() + (slow ? ".slow" : "");
    }

    /// One job for all embedded classes would exceed the time limit of a job on a busy machine.
    private static String embeddedSuffix(String className) {
        return EMBEDDED_PARTS.stream().filter(part -> part.classes().matcher(className).lookingAt()).map(EmbeddedPart::suffix)
                .findFirst().orElse("");
    }

    private static Kind kind(TestClass type, List<SplitMethod> methods) {
        if (type.tags().contains(EXCLUSIVE) || methods.stream().anyMatch(method -> method.tags().contains(EXCLUSIVE))) {
            return Kind.EXCLUSIVE;
        }
        if (type.tags().contains(CLUSTER)) {
            return Kind.CLUSTER;
        }
        return type.tags().contains(BACKGROUND) || jobName(type).equals(type.module()) ? Kind.DETERMINISTIC : Kind.ORDINARY;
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
                        "RefusedWritesTest", "RemoteTruncateTest", "MappedTruncateTest", "LossTest"), "-Dcairn.kernel=6.1"),
                pass("older-kernel-locks", Kind.EXCLUSIVE, classes, type -> type.isOneOf("ClosedLockTest"), "-Dcairn.kernel=6.1"));
    }

    private static Job pass(String name, Kind kind, List<TestClass> classes, Predicate<TestClass> wanted, String... properties) {
        List<String> selectors = classes.stream().filter(Plan::isTest).filter(wanted).map(TestClass::name).toList();
        return new Job(WHOLE_SYSTEM, WHOLE_SYSTEM + "." + name, selectors, Part.WHOLE, List.of(properties), kind);
    }
}
