package dev.cairn.it.runner;

import java.io.IOException;
import java.lang.reflect.AnnotatedElement;
import java.lang.reflect.Modifier;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.platform.commons.annotation.Testable;
import org.junit.platform.commons.support.AnnotationSupport;
import org.junit.platform.commons.support.HierarchyTraversalMode;

/// A class among the sources of the tests.
///
/// @param tags         those of the class itself
/// @param hasSlowTests whether the class or something in it is tagged `slow`
/// @param splitMethods the tests of a class that is tagged `split`, each of which is a job
record TestClass(String module, String name, Set<String> tags, boolean hasSlowTests, List<SplitMethod> splitMethods) {
    /// @param tags those of the method itself
    record SplitMethod(String name, Set<String> tags) {}

    static List<TestClass> findAll(Path root) throws IOException, ClassNotFoundException {
        List<TestClass> classes = new ArrayList<>();
        for (String module : Pattern.compile("<module>(.*)</module>").matcher(Files.readString(root.resolve("pom.xml"))).results()
                .map(found -> found.group(1)).toList()) {
            classes.addAll(findIn(root, module));
        }
        return classes;
    }

    static List<TestClass> findIn(Path root, String module) throws IOException, ClassNotFoundException {
        List<TestClass> classes = new ArrayList<>();
        Path sources = root.resolve(module, "src/test/java");
        for (Path file : files(sources, "\\w+\\.java")) {
            String name = sources.relativize(file).toString().replaceFirst("\\.java$", "").replace('/', '.');
            Class<?> type = Class.forName(name, false, TestClass.class.getClassLoader());
            if (!Modifier.isAbstract(type.getModifiers())) {
                classes.add(of(module, type, Files.readString(file)));
            }
        }
        return classes;
    }

    private static TestClass of(String module, Class<?> type, String source) {
        Set<String> tags = tagsOf(type);
        List<SplitMethod> methods = !tags.contains("split") ? List.of()
                : AnnotationSupport.findAnnotatedMethods(type, Testable.class, HierarchyTraversalMode.TOP_DOWN).stream()
                        .map(method -> new SplitMethod(method.getName(), tagsOf(method))).distinct()
                        .sorted(Comparator.comparing(SplitMethod::name)).toList();
        return new TestClass(module, type.getName(), tags, tags.contains(Plan.SLOW) || source.contains("Tag(\"slow\")"), methods);
    }

    private static Set<String> tagsOf(AnnotatedElement element) {
        return AnnotationSupport.findRepeatableAnnotations(element, Tag.class).stream().map(Tag::value).collect(Collectors.toSet());
    }

    private static List<Path> files(Path directory, String namePattern) throws IOException {
        try (Stream<Path> files = Files.isDirectory(directory) ? Files.walk(directory) : Stream.empty()) {
            return files.filter(path -> path.getFileName().toString().matches(namePattern)).sorted().toList();
        }
    }

    String simpleName() {
        return name.substring(name.lastIndexOf('.') + 1);
    }

    boolean isOneOf(String... simpleNames) {
        return List.of(simpleNames).contains(simpleName());
    }
}
