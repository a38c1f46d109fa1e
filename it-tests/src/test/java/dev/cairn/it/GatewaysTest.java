package dev.cairn.it;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.SplittableRandom;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// The guides' commands start Samba, NFS-Ganesha and versitygw under a real systemd, with the files of deploy/, and real clients use them.
@Tag("slow")
@Tag("split")
class GatewaysTest {
    static final boolean LONG = Boolean.getBoolean("cairn.long");
    private static final Path ROOT = TestVolume.repositoryRoot();

    /// SMB and NFS are always served. The long form serves S3 in every test.
    enum Protocols { WITH_S3, WITHOUT_S3 }

    @Test
    void the_recipes_serve_their_clients() throws IOException {
        DebianTool.assumeInstalled("rclone", "rclone");
        var steps = "mount s3_needs_the_option join smb nfs uploads s3 s3_tier restart crash s3_crash";
        run(Protocols.WITH_S3, Stream.of(steps.split(" ")).map(step -> "gateways.py " + step));
    }

    /// The last round is an omission: it goes without the mount option, and has to find a loss.
    @Test
    void every_acknowledgement_survives_kills_and_evictions() throws IOException {
        var random = new SplittableRandom(Long.getLong("cairn.seed", 1));
        var faults = new ArrayList<>(List.of("kill", "evict", "kill_in_restart"));
        Collections.shuffle(faults, random);
        var steps = new ArrayList<>(List.of("make_cluster", "start_gateways", "count_commits"));
        faults.forEach(fault -> steps.add("play %s %d".formatted(fault, random.nextInt(1 << 30))));
        steps.add("omit_the_option " + random.nextInt(1 << 30));
        run(Protocols.WITHOUT_S3, steps.stream().map(step -> "acknowledgements.py " + step));
    }

    private static void run(Protocols protocols, Stream<String> steps) throws IOException {
        run("gateways.sh", protocols, steps);
    }

    /// The script gets the repository, a directory, versitygw and the steps.
    static void run(String script, Protocols protocols, Stream<String> steps) throws IOException {
        BootTest.needsNamespaces();
        DebianTool.assumeThere("smbd", "samba samba-vfs-modules");
        DebianTool.assumeThere("smbclient", "smbclient");
        DebianTool.assumeThere("ganesha.nfsd", "nfs-ganesha-vfs");
        DebianTool.assumeThere("nfs-ls", "libnfs-utils");
        String versitygw = "";
        if (LONG || protocols == Protocols.WITH_S3) {
            assumeTrue(TestVolume.shell("/usr/bin/python3 -c 'import boto3' || apt-get install -y -qq python3-boto3").code() == 0,
                    "boto3 is not installed and cannot be: apt-get install python3-boto3");
            versitygw = versitygw().toString();
        }
        try (var scratch = new Scratch()) {
            var arguments = Stream.concat(Stream.of(ROOT, scratch.dir, versitygw), steps).toArray();
            System.out.println(TestVolume.program(Duration.ofMinutes(LONG ? 60 : 14), "bash", script, arguments).orFail().out());
        }
    }

    /// Builds the guide's version, once.
    private static Path versitygw() throws IOException {
        var module = Pattern.compile("go install (\\S+/(\\S+))").matcher(Files.readString(ROOT.resolve("docs/guides/s3.md")))
                .results().findFirst().orElseThrow();
        Path program = Path.of(System.getProperty("user.home"), ".cache/cairn-tests", module.group(2), "versitygw");
        if (!Files.exists(program)) {
            DebianTool.assumeInstalled("go", "golang-go");
            TestVolume.program(Duration.ofMinutes(14), "bash", "go-program.sh", module.group(1), program.getParent()).orFail();
        }
        return program;
    }
}
