package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/// A tree is retained on one machine. The usual programs can do nothing to it there, nor on another one.
@Timeout(120)
class RetentionTest extends OnTwoMounts {
    private static final List<String> HARM = List.of("rm -rf tree", "rm -f tree/below/file", "mv tree elsewhere", "mv tree/below/file file", "mv other tree/below/file",
            "cp other tree/below/file", "echo more >> tree/below/file", "truncate -s 0 tree/below/file", "chmod 777 tree/below/file", "chown 5 tree/below/file",
            "touch tree/below/file", "ln -sf other tree/below/file", "fallocate -p -l 4096 tree/below/file");

    @Test
    void only_root_exempts_a_scratch_directory() throws Exception {
        TestVolume.shell("cd '" + a + "'; mkdir -p t/bucket/.sgwtmp t/records/.sgwtmp; touch t/{bucket,records}/.sgwtmp/f").orFail();
        cairn(a, "retain", "--until", "in 1 year", "--s3-bucket", "t/bucket").orFail();
        assertThat(cairn(b, "retain", "--until", "in 2 years", "-r", "t").orFail().err()).containsOnlyOnce("bucket/.sgwtmp is left out");
        assertThat(cairn(b, "find", ".", "-retained", "-type", "f").orFail().out()).isEqualTo("./t/records/.sgwtmp/f\n");
    }

    @Test
    void the_usual_programs_change_nothing_on_either_side() throws Exception {
        Files.createDirectories(a.resolve("tree/below"));
        Files.writeString(a.resolve("tree/below/file"), "kept");
        Files.writeString(a.resolve("other"), "other");
        var stat = "stat -c '%n %i %s %a %u %y' '" + a + "'/tree/below/file";
        var before = TestVolume.shell(stat).orFail().out();
        cairn(a, "retain", "--until", "2099-12-31", "-r", "tree").orFail();
        var harm = new StringBuilder();
        for (var each : HARM) harm.append("said=$( (").append(each).append(") 2>&1 ) && echo '").append(each).append("' is done || [[ $said == *'Operation not permitted'* ]] || echo \"$said\"\n");
        for (var mount : List.of(a, b)) assertThat(TestVolume.shell("cd '" + mount + "'\n" + harm).orFail().out()).isEmpty();
        assertThat(TestVolume.shell(stat).orFail().out()).isEqualTo(before);
        assertThat(Files.readString(b.resolve("tree/below/file"))).isEqualTo("kept");
        assertThat(cairn(b, "retain", "--show", "tree/below/file", "other").orFail().out()).containsPattern("tree/below/file +retained +2100-01-01 00:00:00").containsPattern("other +open +-");
        assertThat(cairn(b, "find", ".", "-retained", "-type", "f").orFail().out()).isEqualTo("./tree/below/file\n");
        cairn(b, "retain", "--end", "-r", "tree").orFail();
        TestVolume.shell("rm -r '" + a + "/tree'").orFail();
    }
}
