package dev.cairn.it;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.node.config.ThisUser;
import java.io.IOException;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Three nodes change their version one at a time, while all of them write. The steps are in `releases/scenarios.py`.
@Tag("slow")
@Tag("cluster")
@Tag("split")
class RollingUpgradeTest {
    @BeforeEach
    void needsRoot() {
        assumeTrue(ThisUser.isRoot(), "needs root");
    }

    @Test
    void sharedDevicesFromVersion01() throws IOException {
        roll(Release.V0_1, "shared");
    }

    @Test
    void sharedDevicesFromVersion02() throws IOException {
        roll(Release.V0_2, "shared");
    }

    @Test
    void sharedDevicesFromVersion03() throws IOException {
        roll(Release.V0_3, "shared");
    }

    @Test
    void copiesFromVersion03() throws IOException {
        roll(Release.V0_3, "copies");
    }

    @Test
    void copiesFromVersion04KeepTheirMounts() throws IOException {
        roll(Release.V0_4, "copies");
    }

    @Test
    void copiesFromVersion05KeepTheirMounts() throws IOException {
        roll(Release.V0_5, "copies");
    }

    @Test
    void copiesFromVersion06KeepTheirMounts() throws IOException {
        roll(Release.V0_6, "copies");
    }

    @Test
    void copiesFromVersion07KeepTheirMounts() throws IOException {
        roll(Release.V0_7, "copies");
    }

    @Test
    void copiesFromVersion08KeepTheirMounts() throws IOException {
        roll(Release.V0_8, "copies");
    }

    @Test
    void copiesFromTheLastReleaseKeepTheirMounts() throws IOException {
        roll(Release.V0_9, "copies");
    }

    private static void roll(Release from, String layout) throws IOException {
        boolean goesBack = from.format == 4 || Boolean.getBoolean("cairn.long");
        UpgradeTest.play("rolling", from.launcher(), from.format, layout, goesBack, from.compareTo(Release.V0_4) >= 0, Scratch.freePort());
    }
}
