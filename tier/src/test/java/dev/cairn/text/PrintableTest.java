package dev.cairn.text;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.gson.JsonParser;
import com.google.gson.JsonPrimitive;
import dev.cairn.linux.FileNames;
import org.junit.jupiter.api.Test;

class PrintableTest {
    @Test
    void control_characters_and_raw_bytes_are_escaped_and_other_text_stays() {
        assertThat(Printable.of("a\nb\r\t\033[2J")).isEqualTo("a\\nb\\r\\t\\u001b[2J");
        assertThat(Printable.of(FileNames.text(new byte[] {'a', (byte) 0x9b}))).isEqualTo("a\\x9b");
        assertThat(Printable.of("café 写真 😀 a\\b")).isEqualTo("café 写真 😀 a\\b");
    }

    @Test
    void json_stays_valid() {
        var name = "a\n" + Character.toString(0x7f) + Character.toString(0x9b) + Character.toString(0x202e);
        var shown = Printable.of(Json.pretty(new JsonPrimitive(name)));
        assertThat(shown).isPrintable().isASCII();
        assertThat(JsonParser.parseString(shown).getAsString()).isEqualTo(name);
    }
}
