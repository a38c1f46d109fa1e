package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.it.posix.Posix;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/// The launcher and the files of deploy/. Scripts stand in for Maven and the JVM, except under the service manager.
@Timeout(180)
@Tag("slow")
class DeployTest {
    private static final String SOURCE_TREE = """
            mkdir -p "a tree/node/src/main" jdk/bin
            cp "$REPOSITORY"/{cairn,mvnw} "a tree/"
            touch -d 2020-01-01 "a tree/pom.xml"
            echo 'JAVA_VERSION="25"' >jdk/release
            cat >jdk/bin/java <<'END'
            #!/bin/sh
            for argument; do
                echo "$argument"
                case $argument in -XX:AOTCacheOutput=*) echo cache >"${argument#*=}" ;; esac
            done
            END
            cat >jdk/bin/mvn <<'END'
            #!/bin/sh
            [ "$2" != -v ] || exec echo "Apache Maven ${MAVEN:-3.10.0}"
            echo '[INFO] Building node 1.0    [9/9]'
            echo "jar$BROKEN" >node/target/cairn-node.jar.new
            [ -z "$BROKEN" ] || { echo '[ERROR] disk full'; exit 1; }
            END
            touch jdk/bin/javac
            chmod +x jdk/bin/*
            export CAIRN_JAVA=$PWD/jdk PATH=$PWD/jdk/bin:$PATH BROKEN=
            unset CAIRN_JAR
            cd "a tree"
            """;

    @TempDir
    Path dir;

    private String run(String script) {
        var environment = Map.of("REPOSITORY", TestVolume.repositoryRoot().toString());
        return TestVolume.run(Duration.ofSeconds(60), environment, "bash", "-euc", "cd \"$0\"; exec 2>&1\n" + script, dir.toString())
                .orFail().out();
    }

    @Test
    void a_build_shows_progress_and_leaves_recording_for_after_the_mount() {
        assertThat(run(SOURCE_TREE + "./cairn up mnt")).contains("compiling node [9/9]", "aot.wanted=").doesNotContain("AOTCache");
        assertThat(run(SOURCE_TREE + "CAIRN_JAR=node/target/cairn-node.jar ./cairn up mnt")).doesNotContain("aot.wanted");
        assertThat(run(SOURCE_TREE + "./cairn prepare; ./cairn up mnt"))
                .containsPattern("AOTCache=.*/a tree/node/target/cairn-node.command.aot").doesNotContain("aot.wanted", "building");
    }

    @Test
    void a_maven_that_is_too_old_for_the_build_is_passed_over() {
        assertThat(run(SOURCE_TREE + """
                cp -r "$REPOSITORY/.mvn" .
                MAVEN=3.9.16 MAVEN_USER_HOME=$PWD/m2 MVNW_REPOURL=file://$PWD/none ./mvnw validate || echo refused"""))
                .contains("install Maven 3.10 or later", "refused").doesNotContain("Building");
    }

    @Test
    void a_jre_runs_the_jar_but_is_not_given_to_the_build() {
        assertThat(run(SOURCE_TREE + "./cairn build; rm ../jdk/bin/javac; ./cairn status; ./cairn java-home || echo refused"))
                .contains("status", "is not a JDK of version 25", "refused");
    }

    @Test
    void the_cache_of_another_jar_is_not_used_even_if_it_is_newer() {
        assertThat(run(SOURCE_TREE + "./cairn build; ./cairn prepare; touch -d 2021-01-01 node/target/cairn-node.jar; ./cairn status"))
                .contains("status").doesNotContain("AOTCache");
    }

    @Test
    void a_cache_that_the_jvm_cannot_map_costs_no_line_of_output(@TempDir Path dir) {
        var script = """
                cd '%s'; cp '%s/node/target/cairn-node.jar' .
                head -c 1M /dev/zero > cairn-node.command.aot; touch -r cairn-node.jar cairn-node.command.aot
                CAIRN_JAR=$PWD/cairn-node.jar '%s' --version
                """.formatted(dir, TestVolume.repositoryRoot(), TestVolume.launcher());
        var ran = TestVolume.shell(script).orFail();
        assertThat(ran.out()).startsWith("cairn ");
        assertThat(ran.err()).isEmpty();
        assertThat(TestVolume.shell("export CAIRN_DEBUG=1; " + script).orFail().err()).contains("Unable to map shared spaces");
    }

    @Test
    void caches_are_recorded_and_used_without_the_machine_code_of_this_cpu() {
        run(SOURCE_TREE + "./cairn build; sed -i 's/echo cache/echo \"$*\"/' ../jdk/bin/java; ./cairn prepare");
        for (var cache : new String[] {"cairn-node.aot", "cairn-node.command.aot"}) {
            assertThat(dir.resolve("a tree/node/target").resolve(cache)).content()
                    .contains("-XX:-AOTAdapterCaching", "-XX:-AOTStubCaching");
        }
        assertThat(run(SOURCE_TREE + "./cairn status")).contains("AOTCache=", "-XX:-AOTAdapterCaching");
    }

    @Test
    void the_commands_are_trained_without_fuse_as_in_the_build_of_an_image() {
        assumeTrue(Posix.isRoot(), "needs root");
        assertThat(run("""
                mkdir dev
                unshare -m bash -ec 'mount -t tmpfs tmpfs dev; cp -a /dev/{null,random,urandom} dev; mount --bind dev /dev
                    "$REPOSITORY/cairn" train-commands'""")).contains("cannot open /dev/fuse");
    }

    @Test
    void another_architecture_is_refused() {
        var ran = TestVolume.run(Duration.ofSeconds(60), Map.of("JAVA_TOOL_OPTIONS", "-Dos.arch=riscv64"), TestVolume.launcher(), "status");
        assertThat(ran.code()).isEqualTo(1);
        assertThat(ran.err()).contains("riscv64", "only on x86-64 and aarch64");
    }

    @Test
    void the_native_libraries_for_arm64_are_aligned_for_pages_of_64_kib() {
        DebianTool.assumeInstalled("readelf", "binutils");
        DebianTool.assumeInstalled("unzip", "unzip");
        var segments = run("""
                set -o pipefail
                unzip -qj "$REPOSITORY/node/target/cairn-node.jar" '*aarch*.so'
                for file in *.so; do readelf -lW "$file" | awk -v file="$file" '$1 == "LOAD" { print file, $NF }'; done""");
        assertThat(segments).contains("zstd", "lz4", "tcnative", "epoll");
        assertThat(segments.lines()).allMatch(line -> line.endsWith("0000"));
    }

    @Test
    void a_package_needs_no_maintainer_and_only_warns_of_an_old_runtime() {
        var tree = SOURCE_TREE + """
                mkdir -p deploy; cp "$REPOSITORY/deploy/package" deploy/
                export GIT_CONFIG_GLOBAL=/dev/null GIT_CONFIG_SYSTEM=/dev/null DEBEMAIL= PACKAGER=
                printf 'JAVA_VERSION="25.0.1"\\nJAVA_VERSION_DATE="2025-10-21"\\n' >../jdk/release
                for tool in asciidoctor objdump dpkg-deb; do cp /bin/false ../jdk/bin/$tool; done
                mkdir -p docs node/src/main/resources/META-INF/third-party; touch README.md CONTRIBUTING.md deploy/Manuals.java
                """;
        // The stand-in for the JDK gets as far as the runtime.
        assertThat(run(tree + "deploy/package deb || true")).contains("warning: the JDK 25.0.1 of 2025-10-21", "linking the Java runtime");
        assertThat(run(tree + "deploy/package --old-runtime deb || true")).contains("linking the Java runtime").doesNotContain("warning");
    }

    @Test
    void systemd_accepts_the_units_and_a_removal_leaves_no_enabled_instance() {
        DebianTool.assumeInstalled("systemd-analyze", "systemd");
        assertThat(run("""
                touch empty.jar; export CAIRN_JAR=$PWD/empty.jar
                install() { DESTDIR=$PWD/root "$REPOSITORY/deploy/install" "$@"; }
                install
                mkdir units; cp root/usr/local/lib/systemd/system/* units/
                sed -i "s|/usr/local/bin/cairn|$PWD/root/usr/local/lib/cairn/cairn|" units/*
                SYSTEMD_UNIT_PATH=$PWD/units: systemd-analyze verify --man=no cairn@a.service cairn-tier@a.service \\
                    cairn-scrub@a.timer cairn-scrub@a.service cairn-mirror@a.timer cairn-mirror@a.service 2>&1 | grep cairn || true
                wants=root/etc/systemd/system/multi-user.target.wants; mkdir -p $wants
                ln -s /usr/local/lib/systemd/system/cairn@.service $wants/cairn@a.service
                ln -s /elsewhere/cairn@.service $wants/cairn@b.service
                install --remove; ls $wants; ls root/usr/local/lib/systemd/system
                """)).isEqualTo("cairn@b.service\n");
    }

    @Test
    void a_failed_build_says_why_and_keeps_the_last_jar() {
        assertThat(run(SOURCE_TREE + "./cairn build; touch -d tomorrow pom.xml; BROKEN=1 ./cairn up mnt || echo exit $?"))
                .contains("[ERROR] disk full", "the build failed", "exit 1");
        assertThat(dir.resolve("a tree/node/target/cairn-node.jar")).hasContent("jar");
    }

    @Test
    void a_deleted_source_outdates_the_jar() {
        run(SOURCE_TREE + "touch node/src/main/Old.java; ./cairn build");
        assertThat(run(SOURCE_TREE + "./cairn build")).isEmpty();
        assertThat(run(SOURCE_TREE + "rm node/src/main/Old.java; ./cairn build")).contains("the sources have changed");
    }

    @Test
    void without_maven_the_launcher_fetches_the_pinned_one_and_refuses_another() {
        var withoutMaven = SOURCE_TREE + """
                mkdir -p ../path ../maven/bin ../mirror/org/apache/maven/apache-maven/1 .mvn/wrapper
                mv ../jdk/bin/mvn ../maven/bin
                ln -sfn /usr/bin/* ../path; rm -f ../path/mvn
                archive=../mirror/org/apache/maven/apache-maven/1/apache-maven-1-bin.tar.gz
                tar -czf $archive -C .. maven
                printf 'distributionUrl=file:///none/%s\\ndistributionSha256Sum=%.64s\\n' ${archive##*/} "$(sha256sum $archive)" \\
                    >.mvn/wrapper/maven-wrapper.properties
                export PATH=${PWD%/*}/path MVNW_REPOURL=file://${PWD%/*}/mirror MAVEN_USER_HOME=${PWD%/*}/m2
                """;
        assertThat(run(withoutMaven + "echo >>$archive; ./cairn build || echo exit $?")).contains("has another checksum", "exit 1");
        assertThat(run(withoutMaven + "./cairn build; rm $archive node/target/*.jar; ./cairn build")).contains("compiling node");
    }

    @Test
    void an_upgrade_keeps_a_runtime_for_as_long_as_it_runs() {
        assertThat(run("""
                cp "$REPOSITORY/deploy/pin-runtime" .
                upgrade() { rm -rf runtime; mkdir -p runtime/bin; cp "$BASH" runtime/bin/java; echo $1 >runtime/id; ./pin-runtime; }
                export -f upgrade
                upgrade 1
                runtime.1/bin/java -ec 'upgrade 2; upgrade 3; echo running: runtime.*'
                upgrade 4; echo stopped: runtime.*
                """)).contains("running: runtime.1 runtime.3\n", "stopped: runtime.4\n");
    }

    @Test
    void alerts_pass_their_rule_tests() {
        DebianTool.assumeInstalled("promtool", "prometheus");
        assertThat(run("promtool test rules \"$REPOSITORY/deploy/prometheus/cairn.rules.test.yml\"")).contains("SUCCESS");
    }

    @Test
    void a_service_is_ready_when_its_volume_is_mounted() throws Exception {
        DebianTool.assumeInstalled("python3", "python3");
        try (var scratch = new Scratch()) {
            var meta = scratch.file("meta", 256 << 20);
            var data = scratch.file("data", 256 << 20);
            var mount = scratch.folder("mnt");
            TestVolume.cairn("mkfs", "-Q", "0,127.0.0.1," + Scratch.freePort(), meta.toString(), data.toString()).orFail();
            var manager = Files.writeString(scratch.dir.resolve("manager.py"), """
                    import os, socket, subprocess, sys
                    notify = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
                    notify.bind(sys.argv[0] + ".socket")
                    notify.settimeout(60)
                    node = subprocess.Popen(sys.argv[1:], env=dict(os.environ, NOTIFY_SOCKET=notify.getsockname()), stdout=sys.stderr)
                    while b"READY=1" not in notify.recv(4096).splitlines():
                        pass
                    print("mounted", sys.argv[-1] in open("/proc/self/mountinfo").read())
                    node.terminate()
                    print("exit", node.wait(60))
                    """);
            var ran = TestVolume.run(Duration.ofSeconds(130), Map.of(), "python3", manager.toString(), TestVolume.launcher(), "mount", "-f",
                    "-o", "quorum_slot_nr=0,metadev_path=" + meta + ",state=" + scratch.dir + "/state", data.toString(), mount.toString());
            assertThat(ran.orFail().out().lines()).containsExactly("mounted True", "exit 0");
        }
    }
}
