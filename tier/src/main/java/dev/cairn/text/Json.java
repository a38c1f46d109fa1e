package dev.cairn.text;

import com.google.gson.Gson;
import com.google.gson.GsonBuilder;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.protobuf.MessageOrBuilder;
import com.google.protobuf.util.JsonFormat;
import dev.cairn.linux.FileNames;
import java.io.IOException;
import java.util.function.Consumer;

/// Messages of `admin.proto` as JSON, with the names that their fields have there: see [ScriptJson].
public final class Json {
    private static final JsonFormat.Printer PRINTER = JsonFormat.printer().preservingProtoFieldNames().alwaysPrintFieldsWithNoPresence();

    private static final JsonFormat.Printer SPARSE = JsonFormat.printer().preservingProtoFieldNames().omittingInsignificantWhitespace();

    private static final Gson ONE_LINE = new GsonBuilder().serializeNulls().disableHtmlEscaping().create();
    private static final Gson PRETTY = ONE_LINE.newBuilder().setPrettyPrinting().create();

    /// For scripts that rely on the second release where it differs from the first: protobuf's own mapping, and no other keys.
    public static final boolean PROTOBUF = "protobuf".equals(System.getenv("CAIRN_JSON"));

    private Json() {}

    /// On several lines, for people and programs alike; ends without a line break.
    public static String pretty(MessageOrBuilder message) {
        return PROTOBUF ? print(PRINTER, message) : pretty(ScriptJson.of(message));
    }

    /// With the keys that `more` adds.
    public static String pretty(MessageOrBuilder message, Consumer<JsonObject> more) {
        return PROTOBUF ? print(PRINTER, message) : pretty(object(message, more));
    }

    public static String pretty(JsonElement json) {
        return JsonNames.write(json, PRETTY::toJson);
    }

    public static String line(JsonElement json) {
        return JsonNames.write(json, ONE_LINE::toJson);
    }

    public static JsonObject object(MessageOrBuilder message, Consumer<JsonObject> more) {
        var json = ScriptJson.of(message).getAsJsonObject();
        more.accept(json);
        return json;
    }

    public static String line(MessageOrBuilder message) {
        return line(message, _ -> {});
    }

    public static String line(MessageOrBuilder message, Consumer<JsonObject> more) {
        return PROTOBUF ? print(PRINTER.omittingInsignificantWhitespace(), message) : line(object(message, more));
    }

    /// A line in protobuf's own mapping, without the fields that are empty: for what is stored.
    public static String sparse(MessageOrBuilder message) {
        return print(SPARSE, message);
    }

    private static String print(JsonFormat.Printer printer, MessageOrBuilder message) {
        try {
            var text = printer.print(message);
            return FileNames.hasEscapes(text) ? line(JsonParser.parseString(text)) : text;
        } catch (InvalidProtocolBufferException e) {
            throw new IllegalStateException("only messages with an Any can be unprintable", e);
        }
    }

    /// Fields that it does not know are passed over: a node may be newer than the command that asks it.
    ///
    /// @param into an empty builder of the expected message
    public static <B extends Message.Builder> B read(String text, B into) throws IOException {
        JsonFormat.parser().ignoringUnknownFields().merge(text, into);
        return into;
    }
}
