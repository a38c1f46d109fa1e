package dev.cairn.it.runner;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;

/// Chooses the tests that a command line asks for, and groups them into jobs.
final class Plan {
    static final String SLOW = "slow";
    static final String EXCLUSIVE = "exclusive";
    private static final String WHOLE_SYSTEM = "it-tests";
    /// These classes share one volume.
    private static final String POSIX = "dev.cairn.it.posix.";

    /// @param tags those of the class itself; its methods may have more
    record TestClass(String module, String name, Set<String> tags) {
        String simpleName() {
            return name.substring(name.lastIndexOf('.') + 1);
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
        Map<String, Job> jobs = new LinkedHashMap<>();
        for (TestClass type : classes) {
            List<String> selectors = selectors(type, options);
            if (!selectors.isEmpty()) {
                jobs.computeIfAbsent(jobName(type),
                        name -> new Job(type.module(), name, new ArrayList<>(), List.of(), type.tags().contains(EXCLUSIVE)))
                        .selectors().addAll(selectors);
            }
        }
        List<Job> plan = new ArrayList<>(jobs.values());
        if (options.all() && options.names().isEmpty()) {
            plan.add(overIoUring(classes));
        }
        return plan;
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
        return type.name().endsWith("Test");
    }

    private static List<String> selectors(TestClass type, Options options) {
        if (options.names().isEmpty()) {
            return isTest(type) && (options.all() || !type.tags().contains(SLOW)) ? List.of(type.name()) : List.of();
        }
        return options.names().stream().filter(name -> matches(type, name))
                .map(name -> type.name() + (name.contains("#") ? name.substring(name.indexOf('#')) : "")).toList();
    }

    /// A test of the whole system gets a JVM of its own, so that what it leaves behind cannot disturb the next one.
    private static String jobName(TestClass type) {
        if (type.name().startsWith(POSIX) && type.tags().contains(EXCLUSIVE)) {
            return WHOLE_SYSTEM + ".posix";
        }
        boolean slow = type.tags().contains(SLOW);
        if (type.tags().contains(EXCLUSIVE) || type.simpleName().equals("SmokeTest") || (slow && type.module().equals(WHOLE_SYSTEM))) {
            return type.module() + "." + type.simpleName();
        }
        return type.module() + (slow ? ".slow" : "");
    }

    /// What depends on the bridge runs a second time, with requests by io_uring.
    private static Job overIoUring(List<TestClass> classes) {
        List<String> selectors = classes.stream().filter(Plan::isTest)
                .filter(type -> type.name().startsWith(POSIX)
                        ? !Set.of("DifferentialTest", "MountOptionsTest").contains(type.simpleName())
                        : Set.of("StreamTest", "KillLoopTest").contains(type.simpleName()))
                .map(TestClass::name).toList();
        return new Job(WHOLE_SYSTEM, WHOLE_SYSTEM + ".io-uring", selectors, List.of("-Dcairn.transport=io-uring", "-Dcairn.kills=1"), true);
    }
}
