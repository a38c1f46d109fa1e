package dev.cairn.node.cli;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import dev.cairn.linux.FileNames;
import dev.cairn.node.Commands;
import dev.cairn.proto.InodePaths;
import dev.cairn.text.Json;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import picocli.CommandLine;
import picocli.CommandLine.Model.OptionSpec;

/// Holds every option and every JSON reply to the rules that all commands share.
class InputAndOutputTest {
    private static final Set<Class<?>> COUNTS = Set.of(int.class, Integer.class, long.class, Long.class);
    private static final byte[] LATIN_1 = {'c', 'a', 'f', (byte) 0xe9};

    private static Stream<OptionSpec> options(CommandLine line) {
        return Stream.concat(line.getCommandSpec().options().stream(),
                line.getSubcommands().values().stream().flatMap(InputAndOutputTest::options));
    }

    private static String name(OptionSpec option) {
        return (option.command().qualifiedName() + " " + option.longestName()).substring("cairn ".length());
    }

    @Test
    void every_option_has_the_type_of_what_it_takes() {
        assertThat(options(Commands.all())).allSatisfy(option -> {
            Set<Class<?>> types = switch (option.paramLabel()) {
                case "SIZE" -> Set.of(option.longestName().equals("--rate") ? Rate.class : Size.class);
                case "N", "NR", "DISKS", "BLOCKS", "MIB" -> COUNTS;
                case "TIME" -> Set.of(option.longestName().matches(".*-(after|for)") ? Duration.class : String.class);
                default -> Set.of(option.type());
            };
            assertThat(types).as(name(option)).contains(option.type());
        });
    }

    @Test
    void every_option_refuses_the_slips_of_its_type(@TempDir Path dir) {
        Map<Class<?>, List<String>> slips = Map.of(Size.class, List.of("1.000G", "ambiguous"), Rate.class, List.of("10", "below 1K"),
                Duration.class, List.of("5m", "minutes or months"));
        assertThat(options(Commands.all()).filter(option -> slips.containsKey(option.type()) || COUNTS.contains(option.type())))
                .hasSizeGreaterThan(50).allSatisfy(option -> {
                    var slip = slips.getOrDefault(option.paramLabel().equals("SECONDS") ? Duration.class : option.type(),
                            List.of("+1", "without a plus"));
                    var ran = CommandRun.of(dir, (name(option) + " " + slip.getFirst()).split(" ", -1));
                    assertThat(ran.err()).as(name(option)).contains(slip.getLast()).hasLineCount(1);
                    assertThat(ran.code()).isEqualTo(Cairn.USAGE);
                });
    }

    @Test
    void every_text_of_every_reply_keeps_a_name_that_is_not_utf_8() throws IOException, ReflectiveOperationException {
        var manual = Files.readString(Path.of("../docs/reference/json.md"));
        var replies = Pattern.compile("(?m)^### (\\S+)$").matcher(manual).results().toList();
        assertThat(replies).hasSizeGreaterThan(50);
        for (var reply : replies) {
            var type = Class.forName("dev.cairn.proto." + reply.group(1).replace('.', '$'));
            var empty = (Message) type.getMethod("getDefaultInstance").invoke(null);
            for (var field : empty.getDescriptorForType().getFields()) {
                // The slots of mkfs are printed as objects.
                if (field.getJavaType() == FieldDescriptor.JavaType.STRING && !field.getName().equals("quorum_slots")) {
                    var name = FileNames.text(LATIN_1);
                    var line = Json.line(empty.toBuilder().setField(field, field.isRepeated() ? List.of(name) : name));
                    assertThat(UTF_8.newEncoder().canEncode(line)).as(line).isTrue();
                    assertThat(line).contains(field.getName() + "_base64", Base64.getEncoder().encodeToString(LATIN_1));
                }
            }
        }
    }

    /// The test above gives [Json] an exact name, so it cannot see code that has lost the bytes on the way there.
    @Test
    void no_code_decodes_a_path_for_a_report_as_utf_8() throws IOException {
        var decodes = Pattern.compile("[pP]ath(\\(\\))?\\)?\\.toStringUtf8\\(\\)");
        var onlyCompares = Pattern.compile("(wants|coversPath|startsWith)\\(");
        var files = new ArrayList<String>();
        try (var modules = Files.list(Path.of(".."))) {
            for (var main : modules.map(module -> module.resolve("src/main/java")).filter(Files::isDirectory).toList()) {
                try (var sources = Files.walk(main)) {
                    for (var source : sources.filter(Files::isRegularFile).toList()) {
                        if (Files.readString(source).lines().anyMatch(decodes.asPredicate().and(onlyCompares.asPredicate().negate()))) {
                            files.add(source.getFileName().toString());
                        }
                    }
                }
            }
        }
        // These two set path_base64 themselves.
        assertThat(files).as("files that should use FileNames.text").contains("ScrubView.java")
                .isSubsetOf("ScrubView.java", "Comparison.java");
    }

    @Test
    void a_name_without_a_key_is_escaped() {
        assertThat(Json.pretty(InodePaths.newBuilder().addPaths("ü😀").addPaths(FileNames.text(LATIN_1))))
                .isEqualToIgnoringWhitespace("[\"ü😀\", \"caf\\udce9\"]");
    }
}
