package dev.cairn.it;

import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;

/// An earlier release, built from this repository's history.
enum Release {
    V0_1("3a8475b", 2),
    V0_2("1a79bb32", 3),
    V0_3("d301140a", 4),
    V0_4("b8a404bd", 4),
    V0_5("e67fa1a7", 4),
    V0_6("26cb0244", 4),
    V0_7("894ebf3d", 4),
    V0_8("10fee5dc", 4),
    V0_9("be6594c9", 4);

    /// A commit never changes, so all clones of this user share one build of it. The AOT caches take longer to record than they save
    /// in one test, so the test that builds a release leaves them to the next one. They are valid for one version of Java.
    private static final String BUILD = """
            kept=${XDG_CACHE_HOME:-$HOME/.cache}/cairn-tests/$2
            mkdir -p "$kept"
            [ -f "$kept/cairn-node.jar" ] && wants_caches=$3 || wants_caches=false
            exec 9<"$kept"
            flock 9
            if [ ! -f "$kept/cairn-node.jar" ]; then
                git -C "$1" cat-file -e "$2" || { echo "this clone lacks $2: run 'git fetch --unshallow'" >&2; exit 1; }
                rm -rf "$kept/source"
                mkdir "$kept/source"
                cd "$kept/source"
                git -C "$1" archive "$2" | tar -x --exclude='*/src/test/*'
                export MAVEN_OPTS="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Xms512m ${MAVEN_OPTS-}"
                "$1/mvnw" -q -B -DskipTests -Dcairn.aot.skip -pl node -am package >&2
                mv cairn node/target/cairn-node.jar "$kept"
                rm -rf "$kept/source"
            fi
            if $wants_caches && [ ! -e "$kept/prepared-for-$4" ]; then
                rm -f "$kept"/prepared-for-* "$kept"/*.aot
                # The tests' own options switch the verifier off, and a JVM that verifies would refuse such a cache.
                CAIRN_JAR= CAIRN_HEAP="1g -XX:TieredStopAtLevel=1" "$kept/cairn" prepare >&2 9<&-
                : >"$kept/prepared-for-$4"
            fi
            echo "$kept/cairn"
            """;

    final String commit;
    /// That of a new volume without parity.
    final int format;

    Release(String commit, int format) {
        this.commit = commit;
        this.format = format;
    }

    /// Fails the test when the release does not build.
    Path launcher() {
        return Path.of(TestVolume.run(Duration.ofMinutes(10), Map.of("JAVA_HOME", System.getProperty("java.home")), "bash", "-euc", BUILD,
                "build", TestVolume.repositoryRoot().toString(), commit, String.valueOf(runsOften()), Runtime.version().toString())
                .orFail().out().strip());
    }

    /// Whether every `./test all` starts nodes of this release.
    private boolean runsOften() {
        return this == V0_4 || compareTo(V0_7) >= 0;
    }
}
