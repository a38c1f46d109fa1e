package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.proto.AdminRequest;
import dev.cairn.tier.MountedVolume;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierDirectory;
import dev.cairn.tier.store.Bucket;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/// What users, containers and read-only mounts get from two machines of one volume.
@Timeout(120)
class MountRightsTest extends OnTwoMounts {
    private static final String PRELUDE = """
            cd "$0"; chmod 755 .
            user() { setpriv --reuid "$1" --regid "$1" --clear-groups "${@:2}"; }
            without_capabilities() { setpriv --bounding-set=-all --inh-caps=-all "$@"; }
            refused() { local said; if said=$("${@:2}" 2>&1) || [[ $said != *"$1"* ]]; then echo "not '$1': ${*:2}: $said"; exit 1; fi; }
            """;
    /// No test reaches it: the policy is only read.
    private static final Bucket BUCKET = Bucket.of("s3://archive", "http://127.0.0.1:1", "us-east-1", "", "");

    private String sh(String script) {
        return TestVolume.run(Duration.ofSeconds(90), Map.of("LC_ALL", "C"), "bash", "-euc", PRELUDE + script, "" + directory)
                .orFail().out();
    }

    @Test
    void uid_0_alone_sets_no_tags_or_projects_and_keeps_no_setuid_bit() {
        assertThat(sh("""
                cat > xattr.py <<'E'
                import os, sys
                os.setxattr('a/f', sys.argv[1], b'') if sys.argv[1:] else print(os.listxattr('a/f'))
                E
                touch a/f; python3 xattr.py trusted.t
                for container in without_capabilities 'unshare --user --map-root-user'; do
                    refused 'not permitted' $container python3 xattr.py cairn.hide.note
                    refused 'while setting project' $container chattr -p 7 a/f
                    $container python3 xattr.py
                done
                python3 xattr.py cairn.hide.note; python3 xattr.py
                chmod 4755 a/f; without_capabilities fallocate -l 4096 a/f; stat -c %a b/f
                chmod 4755 a/f; fallocate -l 8192 a/f; stat -c %a b/f
                """)).isEqualTo("[]\n[]\n['trusted.t']\n755\n4755\n");
    }

    private static void changesNothing(Path mount) {
        for (var command : List.of("release -V 1 f", "punch-offline -V 1 -o 0 -l 4096 f", "retain --until 2100-01-01 f",
                "project 7 f", "snapshot create new", "snapshot delete old", "snapshot schedule --daily 1", "changes --forget",
                "quota set --user 7 --files 1")) {
            var ran = cairn(mount, command.split(" "));
            assertThat(ran.err()).as(command).contains("read-only");
            assertThat(ran.code()).as(command).isEqualTo(1);
        }
        for (var command : List.of("find .", "sum f", "stat f", "snapshot list", "sync .", "data-waiting")) {
            cairn(mount, command.split(" ")).orFail();
        }
    }

    @Test
    void a_read_only_bind_mount_or_remount_changes_nothing() throws IOException {
        sh("mkdir a/dir bound; echo text > a/dir/f; touch -a -d 2001-01-01 a/dir/f");
        cairn(a, "snapshot", "create", "old").orFail();
        sh("mount --bind -o ro a/dir bound");
        try {
            assertThat(sh("cat bound/f; stat -c %x b/dir/f")).startsWith("text\n2001-");
            changesNothing(directory.resolve("bound"));
            cairn(a.resolve("dir"), "project", "7", "f").orFail();
        } finally {
            sh("umount -i bound");
        }
        sh("mount -i -o remount,ro a");
        changesNothing(a.resolve("dir"));
        sh("mount -i -o remount,rw a");
        cairn(a, "snapshot", "delete", "old").orFail();
        assertThat(Files.readString(b.resolve("dir/f"))).isEqualTo("text\n");
    }

    @Test
    void an_agent_follows_a_remount() throws IOException {
        sh("echo text > a/f");
        try (var volume = MountedVolume.of(a)) {
            var file = volume.file((Long) Files.getAttribute(a.resolve("f"), "unix:ino"));
            var note = AdminRequest.newBuilder().setWriteNotes(new Tier("cold", 255).listed(file, 1));
            assertThat(volume.ask(file.ino(), note).getErrno()).isZero();
            sh("mount -i -o remount,ro a");
            Awaitility.await().pollInSameThread().until(() -> volume.ask(file.ino(), note).getWhy().contains("read-only"));
            sh("mount -i -o remount,rw a");
            assertThat(volume.ask(file.ino(), note).getErrno()).isZero();
        }
    }

    @Test
    void the_owner_of_the_volumes_root_cannot_command_its_agents() throws IOException {
        var tier = TierDirectory.of(a, "cold");
        sh("""
                chown 1234 a; user 1234 mkdir a/own; user 1234 touch a/file
                for make in mkdir touch mkfifo 'ln -s own' 'ln a/file' 'mv a/own'; do refused 'not permitted' user 1234 $make a/.cairn; done
                """);
        tier.make(BUCKET);
        sh("chmod 777 a; for who in 'user 1234' without_capabilities; do refused 'not permitted' $who mv b/.cairn b/away; done");
        // As an older version left it under a umask of 002.
        sh("chgrp -R 1234 a/.cairn; chmod 664 a/.cairn/tiers/cold/policy.conf");
        assertThat(tier.policy().bucket()).isEqualTo(BUCKET);

        for (var name : List.of(".cairn", ".cairn/tiers", ".cairn/tiers/cold", ".cairn/tiers/cold/policy.conf")) {
            sh("chown 1234 b/" + name);
            assertThatThrownBy(tier::policy).hasMessageContainingAll("belongs to user 1234", "chown -h 0 " + a.resolve(name));
            sh("chown 0 b/%1$s; chmod o+w b/%1$s".formatted(name));
            assertThatThrownBy(tier::policy).hasMessageContaining("chmod go-w " + a.resolve(name));
            sh("chmod go-w b/" + name);
        }
        tier.policy();
        sh("echo 'include file(\"'$PWD'/a/more.conf\")' >> a/.cairn/tiers/cold/policy.conf; user 1234 touch a/more.conf");
        assertThatThrownBy(tier::policy).hasMessageContaining("more.conf is not trusted");
        sh("mv a/.cairn a/elsewhere; ln -s elsewhere a/.cairn");
        assertThatThrownBy(tier::policy).hasMessageContaining(".cairn is not a directory");
        sh("rm a/.cairn; install -d -o 1234 a/.cairn");
        assertThatThrownBy(() -> tier.make(BUCKET)).hasMessageContaining("belongs to user 1234");
        assertThat(a.resolve(".cairn")).isEmptyDirectory();
    }

    /// One user makes a file and checks that it stays. On the other machine, another user keeps attacking that name.
    @Test
    void the_sticky_bit_holds_between_machines() {
        assertThat(sh("""
                mkdir -m 1777 a/tmp
                python3 - <<'E'
                import contextlib, os, signal, time
                def become(uid, mount):
                    os.chdir(mount + '/tmp')
                    os.setuid(uid)
                attacker = os.fork()
                if attacker == 0:
                    become(1234, 'a')
                    while True:
                        os.close(os.open('own', os.O_CREAT))
                        for call, *names in (os.rename, 'own', 'name'), (os.unlink, 'name'):
                            with contextlib.suppress(OSError): call(*names)
                victim = os.fork()
                if victim == 0:
                    become(5678, 'b')
                    made = lost = 0
                    while made < 150:
                        try: fd = os.open('name', os.O_CREAT | os.O_EXCL)
                        except OSError: continue
                        made += 1
                        try: os.unlink('name')
                        except OSError: lost += 1
                        os.close(fd)
                    print('lost', lost, flush=True)
                    os._exit(0)
                os.waitpid(victim, 0)
                os.kill(attacker, signal.SIGKILL)
                os.waitpid(attacker, 0)
                E
                # The kernel stays the judge of who may.
                user 5678 touch b/tmp/{1,2,3,4}; user 5678 mkdir b/tmp/dir
                refused 'not permitted' user 1234 rm -f a/tmp/1
                rm a/tmp/1
                fowner() { user 1234 --inh-caps=+fowner --ambient-caps=+fowner "$@"; }
                fowner rm -f a/tmp/2; fowner mv -f a/tmp/3 a/tmp/4; fowner rmdir a/tmp/dir
                rm -f b/tmp/own b/tmp/name; ls b/tmp
                """)).isEqualTo("lost 0\n4\n");
    }

    @Test
    void a_snapshot_gives_no_privileges_and_a_restore_keeps_them() {
        sh("""
                mkdir a/bin; cd a/bin
                install -m 755 /usr/bin/id plain; install -m 4755 /usr/bin/id setuid; install -m 2755 /usr/bin/id setgid
                cp plain capable
                python3 -c "import os, struct; os.setxattr('capable', 'security.capability', struct.pack('<5I', 0x2000001, 2, 0, 0, 0))"
                mknod -m 666 zero c 1 5
                """);
        cairn(a, "snapshot", "create", "s").orFail();
        assertThat(sh("""
                user 1234 b/bin/setuid -u; user 1234 b/.snapshots/s/bin/plain -u
                for program in setuid setgid capable; do refused 'Permission denied' user 1234 env b/.snapshots/s/bin/$program; done
                refused 'Permission denied' user 1234 head -c 1 b/.snapshots/s/bin/zero
                cp -a b/.snapshots/s/bin b/restored; cd a/restored
                stat -c '%a %t:%T' setuid setgid zero; python3 -c "import os; print(os.listxattr('capable'))"
                user 1234 ./setuid -u
                """)).isEqualTo("0\n1234\n4755 0:0\n2755 0:0\n0 1:5\n['security.capability']\n0\n");
    }

    @Test
    void root_closes_the_snapshots_to_users_on_all_machines() {
        sh("chown 1234 a; echo text > a/f");
        cairn(a, "snapshot", "create", "s").orFail();
        sh("""
                user 1234 cat b/.snapshots/s/f
                refused 'not permitted' user 1234 chmod 700 a/.snapshots
                chmod 700 a/.snapshots
                for mount in a b; do refused 'Permission denied' user 1234 cat $mount/.snapshots/s/f; done
                cat b/.snapshots/s/f
                refused 'Read-only' chmod 700 a/.snapshots/s
                chgrp 5678 a/.snapshots; chmod 750 a/.snapshots
                """);
        cairn(a, "snapshot", "delete", "s").orFail();
        cairn(a, "snapshot", "create", "t").orFail();
        assertThat(sh("""
                refused 'Permission denied' user 1234 ls b/.snapshots
                user 5678 cat b/.snapshots/t/f; stat -c '%a %u %g' b/.snapshots b
                """)).startsWith("text\n750 0 5678\n755 1234 ");
    }
}
