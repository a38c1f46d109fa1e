package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.linux.Libc;
import dev.cairn.linux.TreeCalls;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/// A volume is lost, and a tier's bucket brings it back.
@Timeout(300)
@Tag("slow")
class TierRestoreTest {
    /// Everything that tells files from each other, but for inode numbers: find prints ctime, too.
    private static final String LOOK = """
            cd "$1" && LC_ALL=C find . -path ./.cairn -prune -o -printf '%P %y %m %U %G %n %s %l %T@ %C@\\n' | sort
            LC_ALL=C find . -path ./.cairn -prune -o -type f -links +1 -printf '%i %P\\n' | sort | awk '{print (n[$1] ? n[$1] : n[$1] = $2), $2}'
            """;
    private static final String MAKE = """
            set -e; cd "$1"
            mkdir -p dir/sub/empty 'odd names'; echo hello > dir/file; head -c 5000000 /dev/urandom > dir/large; : > dir/none
            printf x > 'odd names/ä b\\\\"'; printf y > "$(printf 'odd names/\\377\\301')"; printf z > "$(printf 'odd names/line\\nbreak')"
            ln dir/file dir/sub/link; ln dir/file link; ln -s ../dir/file dir/symlink; ln -s "$(printf 'nowhere\\377')" dangling
            mkfifo fifo; mknod null c 1 3; mknod disk b 259 300000
            chown 1000:100 dir/file dir/sub fifo; chown -h 12:34 dangling; chmod 4751 dir/large; chmod 1777 dir/sub; chmod 400 dir/none
            touch -h -d '1999-12-31 23:59:59.123456789' dir/file dangling dir/sub dir; touch -d '1960-01-01' dir/large
            """;
    /// As the kernel has it: the owner rwx, user 1234 rw, the group rx, the mask rwx, others x.
    private static final String ACL = "02000000" + "01000700ffffffff" + "02000600d2040000" + "04000500ffffffff" + "10000700ffffffff" + "20000100ffffffff";
    private static final String SUMS = "cd \"$1\" && find . -path ./.cairn -prune -o -type f ! -name '*.draft' -exec sha256sum {} + | sort";
    private static final Map<String, Map<String, String>> XATTRS = Map.of("dir", Map.of("user.bytes", "00ff00", "system.posix_acl_default", ACL),
            "dir/large", Map.of("user.colour", "626c7565", "system.posix_acl_access", ACL, "user.long", "ab".repeat(40_000)), "fifo", Map.of("trusted.t", "01"));

    private static void setXattrs(Path mount) {
        XATTRS.forEach((file, xattrs) -> xattrs.forEach((name, value) ->
                assertThat(TreeCalls.setXattr(mount.resolve(file).toString().getBytes(), name.getBytes(), HexFormat.of().parseHex(value))).as(name).isZero()));
    }

    private static Map<String, Map<String, String>> xattrs(Path mount) throws IOException {
        var found = new HashMap<String, Map<String, String>>();
        for (var file : XATTRS.keySet()) {
            int fd = Libc.open(mount.resolve(file).toString(), TreeCalls.O_PATH);
            var xattrs = new HashMap<String, String>();
            for (var name : TreeCalls.xattrs(fd)) xattrs.put(new String(name), HexFormat.of().formatHex(TreeCalls.xattr(fd, name)));
            found.put(file, xattrs);
            Libc.close(fd);
        }
        return found;
    }

    @TempDir
    Path directory;

    private static String sh(String script, Path dir) throws Exception {
        var process = new ProcessBuilder("sh", "-c", script, "sh", dir.toString()).redirectErrorStream(true).start();
        var said = new String(process.getInputStream().readAllBytes(), StandardCharsets.ISO_8859_1);
        assertThat(process.waitFor(60, TimeUnit.SECONDS)).isTrue();
        assertThat(process.exitValue()).as(said).isZero();
        return said;
    }

    private static TestVolume.Ran restore(Path mount, String... more) {
        return OnTwoMounts.cairn(mount, Stream.concat(Stream.of("tier", "restore", "cold"), Stream.of(more)).toArray(String[]::new));
    }

    @Test
    void each_tree_gets_a_quota_of_its_own_afterwards() throws Exception {
        assumeTrue(Libc.effectiveUid() == 0 && Files.isWritable(Path.of("/dev/fuse")), "needs root and /dev/fuse");
        var mount = Files.createDirectory(directory.resolve("mount"));
        var other = Files.createDirectory(directory.resolve("other"));
        try (var server = new S3Server(directory.resolve("server"))) {
            Object project;
            try (var _ = new TwoMounts(mount, other)) {
                var tier = TestTier.make(mount, server);
                sh("cd \"$1\" && mkdir $(seq -f g%g 10) video $(seq -f g%g 11 30) && head -c 3M /dev/zero > video/film", mount);
                OnTwoMounts.cairn(mount, "quota", "set", "--tree", "video", "--size", "5M").orFail();
                project = Files.getAttribute(mount.resolve("video"), "unix:ino");
                tier.agentRuns(true);
            }
            try (var _ = new TwoMounts(mount, other)) {
                TestTier.make(mount, server);
                restore(mount, "--volume", Long.toHexString(SimulatedVolume.FSID)).orFail();
                var twin = sh("find \"$1\" -inum " + project + " -printf %P", mount);
                assertThat(twin).as("the directory that has the tree's former inode number").startsWith("g");
                OnTwoMounts.cairn(mount, "quota", "set", "--tree", twin, "--size", "2M").orFail();
                OnTwoMounts.cairn(mount, "quota", "set", "--tree", "video", "--size", "5M").orFail();

                assertThat(OnTwoMounts.cairn(mount, "quota", "list").orFail().out()).contains("/video", "/" + twin);
                for (var tree : new String[] {twin, "video"}) {
                    sh("head -c 1M /dev/zero > \"$1/fits\"", mount.resolve(tree));
                    assertThat(sh("head -c 2M /dev/zero > \"$1/more\" || true", mount.resolve(tree))).contains("quota exceeded");
                }
            }
        }
    }

    @Test
    void a_bucket_alone_brings_the_tree_back() throws Exception {
        assumeTrue(Libc.effectiveUid() == 0 && Files.isWritable(Path.of("/dev/fuse")), "needs root and /dev/fuse");
        var lost = Files.createDirectory(directory.resolve("lost"));
        var found = Files.createDirectory(directory.resolve("found"));
        var other = Files.createDirectory(directory.resolve("other"));
        try (var server = new S3Server(directory.resolve("server"))) {
            String before, sums;
            try (var _ = new TwoMounts(lost, other)) {
                var tier = TestTier.make(lost, server);
                sh("set -e; cd \"$1\"; mkdir moved; echo 1 > moved/a; echo 2 > gone; echo 3 > 'changes'", lost);
                tier.agentRuns(true);
                sh(MAKE, lost);
                setXattrs(lost);
                sh("set -e; cd \"$1\"; mv moved dir/elsewhere; rm gone; echo 4 >> changes; echo 5 > dir/never.draft", lost);
                tier.agentRuns(true);
                before = sh(LOOK, lost);
                sums = sh(SUMS, lost);
            }
            try (var _ = new TwoMounts(found, other)) {
                var tier = TestTier.make(found, server);
                assertThat(restore(found).err()).contains("has no catalogue of another volume");
                var volume = Long.toHexString(SimulatedVolume.FSID);
                assertThat(restore(found, "--volume", volume).orFail().out()).startsWith("plan       restore volume " + volume)
                        .contains("\nrestored ")
                        .contains("lost       the contents of 1 files").contains(" dir/never.draft\n");
                assertThat(sh(LOOK, found)).isEqualTo(before);
                assertThat(xattrs(found)).isEqualTo(XATTRS);
                assertThat(restore(found, "--volume", volume).err()).contains("is not empty");
                // As if it had been killed at its end.
                Files.writeString(tier.dir().path().resolve("restoring"), volume);
                assertThat(restore(found, "--volume", volume).orFail().out()).contains(" were there");
                Files.writeString(tier.dir().path().resolve("restoring"), volume);
                tier.policy("copy.except = []");
                assertThat(restore(found, "--volume", volume).code()).as("contents are missing that the policy wants").isOne();
                tier.policy("");
                assertThat(sh(LOOK, found)).isEqualTo(before);
                var agent = Thread.ofPlatform().start(() -> {
                    try {
                        tier.agentRuns(false);
                    } catch (IOException | InterruptedException ended) {
                        // With the mount.
                    }
                });
                assertThat(sh(SUMS, found)).isEqualTo(sums);
                assertThat(sh("cat \"$1/dir/never.draft\" 2>&1 || true", found)).as("nobody waits for what will never come").contains("No data available");
                assertThat(sh("cd \"$1/dir\" && echo 6 > never.draft && cat never.draft", found)).isEqualTo("6\n");
                assertThat(agent.isAlive()).isTrue();
            }
        }
    }
}
