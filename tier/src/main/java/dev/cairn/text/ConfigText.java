package dev.cairn.text;

import static java.nio.charset.StandardCharsets.UTF_16;
import static java.nio.charset.StandardCharsets.UTF_16BE;
import static java.nio.charset.StandardCharsets.UTF_16LE;
import static java.nio.charset.StandardCharsets.UTF_8;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigException;
import com.typesafe.config.ConfigFactory;
import com.typesafe.config.ConfigOriginFactory;
import com.typesafe.config.ConfigRenderOptions;
import java.io.IOException;
import java.nio.charset.Charset;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.function.Supplier;
import java.util.regex.Pattern;

/// Reads configuration files as editors save them: UTF-8 or UTF-16, with any line ends.
///
/// Bytes of other encodings do no harm in comments. In a value they are refused, since a guess could name the wrong file.
public final class ConfigText {
    private static final char UNDECODABLE = 0xfffd;
    private static final Pattern NUMBER_WITH_COMMA = Pattern.compile("[^#/\"]*[=:]\\h*([0-9.]+,[0-9][\\w ,.%]*)");

    private ConfigText() {}

    public static String read(Path file) throws IOException {
        return decode(Files.readAllBytes(file));
    }

    public static String decode(byte[] bytes) {
        // The parser itself takes CR LF and a byte-order mark. Ctrl-Z ends files of DOS tools.
        return new String(bytes, charset(bytes)).replaceAll("\r(?!\n)", "\n").replaceFirst("\\x1a\\z", "");
    }

    /// For tokens and keys, which have no spaces of their own: drops what terminals, mail and editors add, visible or not.
    public static String withoutSpace(String pasted) {
        return pasted.replaceAll("[\\h\\v\\p{Cf}]", "");
    }

    /// The same of a file that may have lines of comment.
    public static String withoutSpaceAndComments(String text) {
        return withoutSpace(text.replaceAll("(?m)^[\\h\\p{Cf}]*#.*", ""));
    }

    private static Charset charset(byte[] bytes) {
        if (bytes.length < 2) {
            return UTF_8;
        }
        int first = (bytes[0] & 0xff) << 8 | (bytes[1] & 0xff);
        if (first == 0xfeff || first == 0xfffe) {
            return UTF_16;
        }
        return bytes[0] == 0 ? UTF_16BE : bytes[1] == 0 ? UTF_16LE : UTF_8;
    }

    /// Throws ConfigException. Substitutions are not resolved yet.
    public static Config parse(String text) {
        return checked(text, () -> ConfigFactory.parseString(text, TrustedIncludes.OPTIONS));
    }

    /// As [#parse]. A file in UTF-8 may include others by relative names.
    public static Config load(Path file) throws IOException {
        byte[] bytes = Files.readAllBytes(file);
        var text = decode(bytes);
        boolean isUtf8 = text.equals(new String(bytes, UTF_8));
        return isUtf8 ? checked(text, () -> ConfigFactory.parseFile(file.toFile(), TrustedIncludes.OPTIONS)) : parse(text);
    }

    /// A comma ends a setting, so the parser takes the rest of `1,5 years` for a key, and blames the next line.
    private static ConfigException namingComma(String text, ConfigException.Parse complaint) {
        var lines = text.lines().toList();
        for (int i = 0; i < lines.size(); i++) {
            var value = NUMBER_WITH_COMMA.matcher(lines.get(i));
            if (value.lookingAt()) {
                return new ConfigException.Parse(ConfigOriginFactory.newSimple().withLineNumber(i + 1),
                        "'" + value.group(1).strip() + "' has a comma: " + AmbiguousValue.NO_COMMA, complaint);
            }
        }
        return complaint;
    }

    private static Config checked(String text, Supplier<Config> parser) {
        Config config;
        try {
            config = parser.get();
        } catch (ConfigException.Parse e) {
            throw namingComma(text, e);
        }
        config.root().forEach((name, value) -> {
            if (value.render(ConfigRenderOptions.concise()).indexOf(UNDECODABLE) >= 0) {
                throw new ConfigException.BadValue(value.origin(), name, "it has characters that are not UTF-8: save the file as UTF-8");
            }
        });
        return config;
    }

    /// The parser's complaint in one line, without the file's name.
    public static String reason(ConfigException e) {
        var text = e.getMessage().replaceAll("\\s*\\R\\s*", " ");
        if (text.contains("Reserved character")) {
            text = text.replaceFirst(".*?Reserved character ('.') .*",
                    "$1 needs double quotes around its value, and a list needs brackets, as in [\"*.tif\"]");
        }
        text = text.replaceFirst(" \\(if you intended .*", ": put values with special characters in double quotes")
                .replaceFirst("has type \\w+ rather than LIST", "is a list: put it in brackets, as in [\"a\", \"b\"]");
        if (e.origin() == null) {
            return text;
        }
        int line = e.origin().lineNumber();
        return (line > 0 ? "line " + line + ": " : "") + text.replace(e.origin().description() + ": ", "");
    }
}
