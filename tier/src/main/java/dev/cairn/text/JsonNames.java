package dev.cairn.text;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonPrimitive;
import dev.cairn.linux.FileNames;
import java.util.Base64;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.jspecify.annotations.NullMarked;

/// Writes file names that are not UTF-8 into JSON. A command just puts [FileNames#text] into any string field.
///
/// Such a field then has U+FFFD for the odd bytes, and the key with `_base64` appended has the exact name.
@NullMarked
final class JsonNames {
    private JsonNames() {}

    static String write(JsonElement json, Function<JsonElement, String> writer) {
        var text = writer.apply(json);
        if (!FileNames.hasEscapes(text)) {
            return text;
        }
        // A string in a top-level array has no key, so it keeps its escapes, which Python's os.fsencode turns into the bytes.
        return writer.apply(withBase64(json)).codePoints()
                .mapToObj(c -> FileNames.hasEscapes(Character.toString(c)) ? "\\u%04x".formatted(c) : Character.toString(c))
                .collect(Collectors.joining());
    }

    private static JsonElement withBase64(JsonElement json) {
        if (!(json instanceof JsonObject object)) {
            return json instanceof JsonArray array ? map(array, JsonNames::withBase64) : json;
        }
        var written = new JsonObject();
        object.asMap().forEach((key, value) -> {
            if (isOddName(value)) {
                written.add(key, encode(value, bytes -> new String(bytes, UTF_8)));
                written.add(key + "_base64", encode(value, Base64.getEncoder()::encodeToString));
            } else {
                written.add(key, withBase64(value));
            }
        });
        return written;
    }

    private static boolean isOddName(JsonElement json) {
        return json instanceof JsonArray names ? names.asList().stream().anyMatch(JsonNames::isOddName)
                : json.isJsonPrimitive() && FileNames.hasEscapes(json.getAsString());
    }

    private static JsonElement encode(JsonElement json, Function<byte[], String> encoding) {
        return json instanceof JsonArray names ? map(names, name -> encode(name, encoding))
                : new JsonPrimitive(encoding.apply(FileNames.bytes(json.getAsString())));
    }

    private static JsonArray map(JsonArray array, Function<JsonElement, JsonElement> change) {
        var changed = new JsonArray();
        array.forEach(element -> changed.add(change.apply(element)));
        return changed;
    }
}
