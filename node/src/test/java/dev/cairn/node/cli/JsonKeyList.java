package dev.cairn.node.cli;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.gson.JsonElement;
import com.google.gson.JsonParser;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import dev.cairn.text.Json;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/// Lists the keys of JSON objects, and of the objects inside them. Keys and types are those that the real printer gives a sample, and the
/// notes are the comments behind the fields in the `.proto` files.
final class JsonKeyList {
    private final Map<String, String> tables = new TreeMap<>();

    /// @param name of a protobuf message, such as `WalkInodesReply.Row`
    void add(String name) throws IOException, ReflectiveOperationException {
        if (tables.putIfAbsent(name, "") != null) {
            return;
        }
        var sample = (Message.Builder) Class.forName("dev.cairn.proto." + name.replace('.', '$')).getMethod("newBuilder").invoke(null);
        var message = sample.getDescriptorForType();
        var source = source(message);
        // Fields that share a line share its comment, and so their row.
        var rows = new LinkedHashMap<String, List<String>>();
        for (var field : message.getFields()) {
            var line = Pattern.compile("(?m)^.* " + field.getName() + " = " + field.getNumber() + "\\b.*").matcher(source);
            assertThat(line.find()).as("the line of " + field).isTrue();
            rows.computeIfAbsent(line.group(), _ -> new ArrayList<>()).add("`%s`: %s".formatted(field.getName(), type(sample, field)));
        }
        var table = new StringBuilder("\n### " + name + "\n\n| key and type | note |\n| --- | --- |\n");
        rows.forEach((line, keys) -> table.append(ReferenceTest.row(String.join("; ", keys), line.replaceFirst(".*?(// |$)", ""))));
        printed(sample).getAsJsonObject().asMap().forEach((key, value) -> {
            if (message.findFieldByName(key) == null) {
                table.append(ReferenceTest.row("`%s`: %s".formatted(key, scalarType(value)), ""));
            }
        });
        tables.put(name, table.toString());
    }

    String tables() {
        return String.join("", tables.values());
    }

    private String type(Message.Builder empty, FieldDescriptor field) throws IOException, ReflectiveOperationException {
        // These two are printed in another form than their fields have.
        if (field.getFullName().equals("cairn.MadeVolume.quorum_slots")) {
            return "array of objects with `nr`, `address` and `port`";
        }
        if (field.getFullName().equals("cairn.HistoryReport.rows")) {
            return "array of arrays of numbers";
        }
        if (field.isMapField()) {
            var entry = empty.newBuilderForField(field);
            return "map to " + type(entry, entry.getDescriptorForType().findFieldByName("value"));
        }
        return (field.isRepeated() ? "array of " : field.hasPresence() ? "optional " : "") + switch (field.getJavaType()) {
            case MESSAGE -> link(field.getMessageType().getFullName().substring("cairn.".length()));
            case ENUM -> field.getEnumType().getValues().stream().map(value -> "`" + value + "`").collect(Collectors.joining(" or "));
            case STRING -> "string";
            case BYTE_STRING -> "Base64";
            case BOOLEAN -> "boolean";
            case INT, FLOAT, DOUBLE -> "number";
            case LONG -> scalarType(printed(empty.clone().setField(field, field.isRepeated() ? List.of(1L) : 1L))
                    .getAsJsonObject().get(field.getName()));
        };
    }

    private String link(String name) throws IOException, ReflectiveOperationException {
        add(name);
        return "[%s](#%s)".formatted(name, name.replace(".", "").toLowerCase(Locale.ROOT));
    }

    private static String scalarType(JsonElement value) {
        if (value.isJsonNull()) {
            return "string or null";
        }
        var scalar = (value.isJsonArray() ? value.getAsJsonArray().get(0) : value).getAsJsonPrimitive();
        return scalar.isBoolean() ? "boolean" : scalar.isNumber() ? "number" : "string";
    }

    private static JsonElement printed(Message.Builder sample) {
        return JsonParser.parseString(Json.line(sample));
    }

    /// The file from the message's declaration on.
    private static String source(Descriptor message) throws IOException {
        var around = message.getContainingType() != null ? source(message.getContainingType())
                : Files.readString(Path.of("../proto/src/main/protobuf", message.getFile().getName()));
        return around.substring(around.indexOf((message.getContainingType() == null ? "\n" : "") + "message " + message.getName() + " {"));
    }
}
