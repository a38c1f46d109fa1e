package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/// `cairn compare` between another file system and a volume.
class CompareTest extends OnTwoMounts {
    private void shell(String script) {
        TestVolume.run(Duration.ofMinutes(1), Map.of(), "bash", "-euc", "cd " + directory + "\n" + script).orFail();
    }

    private String compare(int code, String words) {
        var ran = cairn(directory, ("compare " + words).split(" "));
        assertThat(ran.code()).as(ran.toString()).isEqualTo(code);
        return ran.out() + ran.err();
    }

    @Test
    void it_names_every_kind_of_difference() {
        shell("""
                mkdir -p old/gone/below; cd old
                for f in acl contents fake-super linked mode mtime owner type $'odd\\n\\xe9'; do echo same >"$f"; done
                ln linked linked-too; ln -s there/ symlink; mknod device c 1 3; truncate -s 5M sparse; echo end >>sparse
                setfattr -n user.rsync.%stat -v '104755 0,0 5:6' fake-super
                cp -a . ../a/copy""");
        assertThat(compare(0, "old a/copy")).contains("11 files, 3 directories, 2 others", "equal");
        shell("""
                cd a/copy
                setfacl -m u:7:r acl; echo SAME >contents; setfattr -x user.rsync.%stat fake-super; chmod u+s mode; chgrp 7 owner
                cp -a --remove-destination linked-too x; mv x linked-too; rm -r gone type device odd*; mkdir -p type/below
                ln -sfn there symlink; mknod device c 1 5; printf x | dd of=sparse bs=1M seek=2 conv=notrunc; touch more
                for f in . contents symlink device sparse; do touch -hr ../../old/$f $f; done
                touch -d @1.000000001 mtime; touch -d @1 ../../old/mtime""");
        assertThat(compare(1, "old b/copy").replaceAll(" +", " ")).startsWith("""
                differs acl: xattr system.posix_acl_access
                differs contents: contents
                differs device: device
                differs fake-super: xattr user.rsync.%stat
                missing gone
                differs linked-too: hard links
                differs mode: mode
                extra more
                differs mtime: mtime
                missing odd""").contains("owner: owner", "sparse: contents", "symlink: target", "type: type", "differences: 14,");
        assertThat(compare(1, "--json --ignore-xattr user.rsync.%stat old a/copy").replace(" ", ""))
                .contains("\"path_base64\":\"b2RkCuk=\"", "\"result\":\"different\"", "\"differences\":13");
    }

    @Test
    void it_ignores_the_second_name_that_xfs_gives_an_acl() {
        shell("mkdir old; echo 1 >old/f; setfacl -m u:7:r old/f; cp -a old a/copy; setfattr -n trusted.SGI_ACL_FILE -v 1 a/copy/f");
        assertThat(compare(0, "old a/copy")).contains("equal");
    }

    @Test
    void it_notes_a_tree_that_is_only_a_view_of_the_other() {
        shell("mkdir old empty view; echo 1 >old/f; touch -r old empty; mount -t overlay -o lowerdir=empty:old view view");
        try {
            assertThat(compare(0, "view old")).contains("1 of 1 files have the same ctime");
        } finally {
            shell("umount view");
        }
    }

    @Test
    void it_says_which_xattrs_it_has_no_right_to_see() {
        shell("mkdir old; echo 1 >old/f; cp -a old copy; setfattr -n trusted.a -v 1 old/f");
        assertThat(compare(1, "old copy")).contains("f: xattr trusted.a").doesNotContain("CAP_SYS_ADMIN");
        for (var confined : List.of("setpriv --bounding-set -sys_admin --inh-caps -sys_admin", "unshare --map-root-user")) {
            var ran = TestVolume.shell("cd %s; %s %s compare old copy".formatted(directory, confined, TestVolume.launcher())).orFail();
            assertThat(ran.out()).contains("xattrs, except trusted.*");
            assertThat(ran.err()).contains("CAP_SYS_ADMIN");
        }
    }

    @Test
    void it_calls_nothing_equal_that_it_has_not_read_twice() {
        shell("mkdir -p old/dataset; cp -a old a/copy; ln -s a/copy link");
        assertThat(compare(2, "old a/copy")).contains("the source has no file");
        assertThat(compare(2, "nowhere a/copy")).contains("no such file");
        shell("echo 1 >old/f; cp -a old/. a/copy; cp -al old linked");
        assertThat(compare(0, "old link")).doesNotContain("one file system");
        shell("cp -a old a/second");
        assertThat(compare(0, "a/copy b/second")).contains("both trees are on one file system");
        assertThat(compare(2, "link a/copy")).contains("same directory");
        assertThat(compare(2, "b/copy a/copy")).contains("same directory");
        assertThat(compare(2, "old linked")).contains("f: both trees have the very same file");

        cairn(directory, "sum", "a/copy/f").orFail();
        var version = cairn(directory, "stat", "-s", "data_version", "a/copy/f").orFail().out().strip();
        cairn(directory, "release", "-V", version, "a/copy/f").orFail();
        assertThat(compare(2, "old a/copy")).contains("f: in the copy: it is offline", "unproven");
    }
}
