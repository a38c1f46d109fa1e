package dev.cairn.it.runner;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeSet;
import java.util.zip.CRC32C;

/// Tells one state of the product from another. Commits that change only tests, docs or results leave it as it is.
final class ProductCode {
    private ProductCode() {}

    static String fingerprint(Path root) throws IOException {
        var tops = new ArrayList<>(List.of(root.resolve("cairn"), root.resolve("deploy"), root.resolve("pom.xml")));
        try (var modules = Files.list(root)) {
            modules.filter(module -> Files.isDirectory(module.resolve("src/main")))
                    .forEach(module -> tops.addAll(List.of(module.resolve("src/main"), module.resolve("pom.xml"))));
        }
        var files = new TreeSet<Path>();
        for (Path top : tops.stream().filter(Files::exists).toList()) {
            try (var below = Files.walk(top)) {
                below.filter(file -> Files.isRegularFile(file) && !file.toString().matches(".*\\.(md|pyc)")).forEach(files::add);
            }
        }
        var sum = new CRC32C();
        for (Path file : files) {
            sum.update((root.relativize(file) + "\0").getBytes(StandardCharsets.UTF_8));
            sum.update(Files.readAllBytes(file));
        }
        return "%08x".formatted(sum.getValue());
    }
}
