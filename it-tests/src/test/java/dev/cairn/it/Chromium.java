package dev.cairn.it;

import dev.cairn.node.config.ThisUser;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/// A node's page in a real browser.
///
/// @param node host and port of the node's HTTP server
record Chromium(String node, int width, int height) {
    /// The document after its scripts have run.
    String document() throws IOException {
        var page = run("--dump-dom");
        return page.substring(page.indexOf("<body"), page.indexOf("<script"));
    }

    void screenshot(Path picture) throws IOException {
        // Ubuntu's Chromium is a snap, which shares only the home directory with other programs.
        var shared = Files.createTempDirectory(Path.of(System.getProperty("user.home")), "cairn-screenshot-");
        try {
            run("--screenshot=" + shared.resolve("page.png"));
            Files.write(picture, Files.readAllBytes(shared.resolve("page.png")));
        } finally {
            TestVolume.deleteTree(shared);
        }
    }

    List<String> command(Path profile, String... more) {
        var command = new ArrayList<>(List.of("chromium", "--headless", "--disable-gpu", "--disable-quic", "--no-first-run",
                "--disable-background-networking", "--disable-component-update", "--disable-sync", "--user-data-dir=" + profile,
                "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.*", "--window-size=" + width + "," + height));
        if (ThisUser.isRoot()) {
            command.add("--no-sandbox");
        }
        command.addAll(List.of(more));
        return command;
    }

    private String run(String what) throws IOException {
        var profile = Files.createTempDirectory("cairn-chromium-");
        try {
            var command = command(profile, "--virtual-time-budget=3000", what, "http://" + node + "/");
            return TestVolume.run(Duration.ofMinutes(3), Map.of(), command.toArray(String[]::new)).orFail().out();
        } finally {
            TestVolume.deleteTree(profile);
        }
    }
}
