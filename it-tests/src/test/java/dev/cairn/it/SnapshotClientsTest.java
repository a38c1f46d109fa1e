package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// What NFS servers, backup programs and the command line need of snapshots.
@Tag("slow")
class SnapshotClientsTest extends OnTwoMounts {
    private static final Duration LIMIT = Duration.ofMinutes(2);

    private TestVolume.Ran shell(String script) {
        return TestVolume.run(LIMIT, Map.of("LC_ALL", "C"), "bash", "-euc", "cd '" + directory + "'; " + script);
    }

    /// A remount has the kernel forget its unused inodes.
    @Test
    void file_handles_open_where_the_kernel_knows_nothing_and_go_stale_with_their_snapshot() {
        shell("mkdir -p a/tree/dir; echo x >a/tree/dir/file").orFail();
        cairn(a, "snapshot", "create", "other").orFail();
        cairn(a, "snapshot", "create", "one").orFail();
        var open = """
                python3 - <<'END'
                import ctypes, errno, os, subprocess
                libc = ctypes.CDLL(None, use_errno=True)
                for n, path in enumerate(['/one/tree/dir/file', '/one/tree/dir', '/one', '', '/../tree/dir']):
                    if not os.path.exists(f'handle{n}'):
                        handle = ctypes.create_string_buffer(bytes([128]), 136)
                        assert libc.name_to_handle_at(-100, f'a/.snapshots{path}'.encode(), handle, ctypes.byref(ctypes.c_int()), 0) == 0
                        open(f'handle{n}', 'wb').write(handle.raw)
                    subprocess.run(['mount', '-i', '-o', 'remount', 'b'], check=True)
                    assert os.listdir('b') == ['tree']
                    root = os.open('b', os.O_RDONLY)
                    fd = libc.open_by_handle_at(root, open(f'handle{n}', 'rb').read(), os.O_RDONLY)
                    print(errno.errorcode[ctypes.get_errno()] if fd < 0 else os.read(fd, 1) if n == 0 else sorted(os.listdir(fd)))
                    assert os.listdir('b') == ['tree']
                    os.closerange(root, max(root, fd) + 1)
                END""";
        assertThat(shell(open).orFail().out().lines()).containsExactly("b'x'", "['file']", "['tree']", "['one', 'other']", "['file']");
        cairn(a, "snapshot", "delete", "one").orFail();
        cairn(a, "snapshot", "create", "one").orFail();
        assertThat(shell(open).orFail().out().lines()).containsExactly("ESTALE", "ESTALE", "ESTALE", "['one', 'other']", "['file']");
    }

    @Test
    void inode_numbers_are_distinct_fit_a_signed_integer_and_agree_with_listings() {
        shell("mkdir a/dir; touch a/dir/file").orFail();
        // These two names have the same hash.
        cairn(a, "snapshot", "create", "Aa").orFail();
        cairn(a, "snapshot", "create", "BB").orFail();
        assertThat(shell("find b b/.snapshots -printf '%i\\n'").orFail().out().lines().map(Long::parseLong))
                .hasSize(10).doesNotHaveDuplicates();
        shell("""
                python3 - <<'END'
                import ctypes, os, struct
                for path in 'b/.snapshots', 'b/.snapshots/BB', 'b/.snapshots/BB/dir':
                    entries = ctypes.create_string_buffer(4096)
                    at, end = 0, ctypes.CDLL(None).getdents64(os.open(path, os.O_RDONLY), entries, 4096)
                    assert end > 0
                    while at < end:
                        ino, _, length = struct.unpack_from('QQH', entries, at)
                        name = entries.raw[at + 19:].split(bytes(1))[0].decode()
                        assert ino == os.stat(f'{path}/{name}').st_ino, (path, name)
                        at += length
                END""").orFail();
    }

    @Test
    void an_incremental_tar_of_the_next_snapshot_of_the_same_name_stores_only_what_has_changed() {
        // The kernel's clock, which tar compares with, may be a tick behind the times of new files.
        shell("mkdir a/dir; echo 1 >a/dir/same; echo 1 >a/dir/changed; echo 1 >a/top; until touch now; [ now -nt a/top ]; do :; done")
                .orFail();
        var backUp = "tar -C b/.snapshots/nightly -g \"$PWD/state\" -cf - . | tar -t | grep -v '/$' | sort";
        cairn(a, "snapshot", "create", "nightly").orFail();
        assertThat(shell(backUp).orFail().out().lines()).containsExactly("./dir/changed", "./dir/same", "./top");
        cairn(a, "snapshot", "delete", "nightly").orFail();
        shell("echo 2 >a/dir/changed").orFail();
        cairn(a, "snapshot", "create", "nightly").orFail();
        assertThat(shell(backUp).orFail().out().lines()).containsExactly("./dir/changed");
    }

    @Test
    void the_directory_of_snapshots_cannot_be_replaced_or_removed_and_says_when_it_is_hidden() {
        shell("mkdir a/dir; touch a/dir/mine").orFail();
        cairn(a, "snapshot", "create", "one").orFail();
        for (var change : List.of("mv -T b/dir b/.snapshots", "mv b/.snapshots b/other", "rmdir b/.snapshots")) {
            assertThat(shell(change).err()).as(change).contains("Read-only file system");
        }
        assertThat(shell("ls b/.snapshots").orFail().out().lines()).containsExactly("one");
        cairn(a, "snapshot", "delete", "one").orFail();
        shell("mv -T b/dir b/.snapshots").orFail();
        assertThat(cairn(a, "snapshot", "create", "two").orFail().out()).contains("hides the snapshots");
    }

    @Test
    void commands_work_in_the_directory_of_snapshots_or_say_why_not() {
        shell("echo x >a/file").orFail();
        cairn(a, "snapshot", "create", "one").orFail();
        for (var dir : List.of(".snapshots", ".snapshots/one")) {
            assertThat(cairn(a, "snapshot", "list", dir).orFail().out()).contains("one");
        }
        var ino = shell("stat -c %i b/.snapshots/one/file").orFail().out().strip();
        assertThat(cairn(a, "ino-path", ino).orFail().out().lines()).containsExactly(".snapshots/one/file");
        Scratch.refused(cairn(a, "stat", ".snapshots"), "only lists the snapshots");
        assertThat(cairn(a, "release", ".snapshots/one/file", "-V", "1").err()).containsOnlyOnce("EROFS");
    }

    @Test
    void status_says_that_snapshots_hold_the_space_of_a_full_volume() throws IOException {
        try (var volume = TestVolume.create("64M", "64M")) {
            var file = "'" + volume.mount + "/full'";
            assertThat(shell("cat /dev/zero >" + file).err()).contains("No space left");
            cairn(volume.mount, "snapshot", "create", "full").orFail();
            shell("rm " + file).orFail();
            Scratch.await(LIMIT, "the condition", () -> TestVolume.cairn("status", "--state", volume.state.toString()).out()
                    .contains("the data device is full; only snapshots hold"));
        }
    }
}
