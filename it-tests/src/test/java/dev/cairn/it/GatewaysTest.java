package dev.cairn.it;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// The guides' commands start Samba and NFS-Ganesha under a real systemd, with the files of deploy/, and real clients use them.
/// The long form adds versitygw, which takes minutes to build.
@Tag("slow")
class GatewaysTest {
    private static final Path ROOT = TestVolume.repositoryRoot();

    @Test
    void the_recipes_serve_their_clients() throws IOException {
        BootTest.needsNamespaces();
        DebianTool.assumeThere("smbd", "samba samba-vfs-modules");
        DebianTool.assumeThere("smbclient", "smbclient");
        DebianTool.assumeThere("ganesha.nfsd", "nfs-ganesha-vfs");
        DebianTool.assumeThere("nfs-ls", "libnfs-utils");
        try (var scratch = new Scratch()) {
            var arguments = new ArrayList<>(List.of(ROOT, scratch.dir));
            if (Boolean.getBoolean("cairn.long")) {
                DebianTool.assumeInstalled("rclone", "rclone");
                assumeTrue(TestVolume.shell("/usr/bin/python3 -c 'import boto3' || apt-get install -y -qq python3-boto3").code() == 0,
                        "boto3 is not installed and cannot be: apt-get install python3-boto3");
                arguments.add(versitygw());
            }
            System.out.println(TestVolume.program(Duration.ofMinutes(14), "bash", "gateways.sh", arguments.toArray()).orFail().out());
        }
    }

    /// Builds the guide's version, once.
    private static Path versitygw() throws IOException {
        var module = Pattern.compile("go install (\\S+/(\\S+))").matcher(Files.readString(ROOT.resolve("docs/guides/s3.md")))
                .results().findFirst().orElseThrow();
        Path program = Path.of(System.getProperty("user.home"), ".cache/cairn-tests", module.group(2), "versitygw");
        if (!Files.exists(program)) {
            DebianTool.assumeThere("go", "golang-go");
            TestVolume.run(Duration.ofMinutes(14), Map.of("GOBIN", program.getParent().toString()),
                    "go", "install", module.group(1)).orFail();
        }
        return program;
    }
}
