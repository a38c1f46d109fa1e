package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.node.config.ThisUser;
import java.time.Duration;
import java.util.HashMap;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// An encrypted and compressed tier on a disk that can be full, read-only and unmounted, through the commands of an operator.
@Tag("slow")
class EncryptedTierTest {
    private Scratch scratch;

    /// Runs a script in the scratch directory, where `a` and `b` are mounts and `disk/cold` is the store.
    private TestVolume.Ran run(String script) {
        var environment = new HashMap<>(TestVolume.SHORT_LIVED);
        environment.put("CAIRN", ResidentCommands.script().toString());
        return TestVolume.run(Duration.ofMinutes(5), environment, "bash", "-euc", """
                cairn() { "$CAIRN" "$@"; }
                up() { cairn up --state $PWD/$1.state --meta-size 1G --data-size 256M $PWD/$1; }
                facts() { (cd $1; find tree -printf '%p %y %m %U %n %T@ %l\\n' | sort; getfattr -d tree/secret-small); }
                cd "$0"
                """ + script, scratch.dir.toString());
    }

    /// The agent fails, says why, and has released nothing.
    private void agentFails(String why) {
        var ran = run("cairn tier run --once cold a");
        assertThat(ran.code()).isEqualTo(1);
        assertThat(ran.err()).doesNotContain("Exception").containsPattern("(?m)^cairn tier run: .*" + why);
        assertThat(run("cairn stat a/tree/secret-large").orFail().out()).containsPattern("offline_blocks +0\\b");
    }

    @Test
    void the_key_alone_brings_the_files_back_and_nothing_is_released_without_it() throws Exception {
        assumeTrue(ThisUser.isRoot(), "needs root");
        try (var made = new Scratch()) {
            scratch = made;
            scratch.tmpfs("real-disk", 1);
            scratch.tmpfs("noexec", 8);
            var added = run("""
                    mkdir disk; mount --bind real-disk disk; mount -o remount,noexec noexec
                    mkdir -p tree/secret-dir; cd tree
                    echo secret words > secret-small; setfattr -n user.secret -v value secret-small; chown 7:8 secret-small
                    { head -c 2M /dev/urandom; seq -f 'secret %g' 1500000; } > secret-large
                    echo secret | dd of=secret-sparse bs=1M seek=20 status=none; truncate -s 30M secret-sparse
                    ln secret-small secret-dir/$'not\\xff utf-8'; ln -s secret-target secret-link; touch empty; chmod 550 secret-dir
                    cd ..; up a >/dev/null; cp -a tree a/
                    cairn tier key new first.key
                    JDK_JAVA_OPTIONS=-Djava.io.tmpdir=$PWD/noexec cairn tier add --key first.key --compress cold ./disk/cold a
                    printf 'copy.after = 0s\\nrelease.after = 0s\\n' >> a/.cairn/tiers/cold/policy.conf
                    """).orFail();
            assertThat(added.out()).contains("without this key the bucket is worthless", "is in memory");
            Scratch.refused(run("cairn tier key new a/key"), "is on a Cairn volume");
            Scratch.refused(run("cairn tier add own $PWD/a/copies a"), "is on this volume");

            run("umount disk").orFail();
            agentFails("disk/cold is not mounted");
            assertThat(scratch.dir.resolve("disk")).isEmptyDirectory();
            run("mount --bind -o ro real-disk disk").orFail();
            agentFails("disk/cold is read-only");
            run("mount -o remount,bind,rw disk").orFail();
            agentFails("disk/cold is full");
            run("""
                    mount -o remount,size=16M real-disk; touch a/tree/secret-large tree/secret-large -r tree/empty
                    cairn tier key new second.key; mv first.key away; cp second.key first.key
                    """).orFail();
            agentFails("is encrypted with key");

            run("mv away first.key; cairn tier run --once cold a").orFail();
            assertThat(run("cairn stat a/tree/secret-large").out()).containsPattern("online_blocks +0\\b");
            assertThat(run("find disk | grep secret || grep -ra secret disk").code()).isEqualTo(1);
            run("""
                    cairn tier key change --key second.key cold a
                    grep -q second.key a/.cairn/tiers/cold/policy.conf
                    cairn down --state $PWD/a.state; rm -r a.state; up b
                    """).orFail();
            Scratch.refused(run("cairn tier add cold ./disk/cold b"), "is encrypted", "--key");
            Scratch.refused(run("cairn tier extract --list --key first.key ./disk/cold"), "first.key has key");

            run("cairn " + RecoveryPage.text("cairn tier extract --key KEY --to TARGET STORE", "second.key", "out", "./disk/cold"))
                    .orFail();
            run("cairn " + RecoveryPage.text("cairn tier add --key KEY TIER STORE DIR", "second.key", "cold", "./disk/cold", "b")).orFail();
            run("cairn " + RecoveryPage.text("cairn tier restore TIER DIR", "cold", "b")).orFail();
            run("""
                    diff -r --no-dereference tree out/tree; facts . >want; facts out >got; [ -s want ]; diff want got
                    [ $(stat -c %%b out/tree/secret-sparse) -lt 1000 ]
                    "$CAIRN" %s & trap "kill $!" EXIT
                    diff -r --no-dereference tree b/tree
                    """.formatted(RecoveryPage.text("cairn tier run TIER DIR", "cold", "b"))).orFail();
            damageIsNamedAndTheRestComesOut();
        }
    }

    private void damageIsNamedAndTheRestComesOut() {
        var ran = run("""
                lost=$(cd disk/cold/catalogue; ls -tr | head -n 1)
                dd if=/dev/zero of=$(find disk/cold/files -size +1M -name '*.zst') bs=1 seek=99999 count=8 conv=notrunc status=none
                rm out/tree/secret-large out/tree/empty
                cairn tier extract --key second.key --volume $lost --to out ./disk/cold tree/secret-large /tree/empty tree/secret-link typo
                """);
        assertThat(ran.code()).isEqualTo(1);
        assertThat(ran.err()).contains("/tree/secret-large: ", "fails its authentication", "/typo: the catalogue has no such file");
        assertThat(ran.out()).contains("extracted  1 files", "1 were there");
        assertThat(scratch.dir.resolve("out/tree")).isDirectoryNotContaining("regex:.*(secret-large|partial.*)");
    }
}
