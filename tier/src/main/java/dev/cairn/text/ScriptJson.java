package dev.cairn.text;

import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonNull;
import com.google.gson.JsonObject;
import com.google.gson.JsonPrimitive;
import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.MessageOrBuilder;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.QuorumSlot;
import dev.cairn.proto.CheckReportOrBuilder;
import dev.cairn.proto.ConditionReport;
import dev.cairn.proto.HistoryReport;
import dev.cairn.proto.InodePathsOrBuilder;
import dev.cairn.proto.MadeVolumeOrBuilder;
import dev.cairn.proto.MountsSeen;
import dev.cairn.proto.NodeReportOrBuilder;
import dev.cairn.proto.OrderReplyOrBuilder;
import dev.cairn.proto.ResizedOrBuilder;
import dev.cairn.proto.SpaceReportOrBuilder;
import dev.cairn.proto.StatMoreReplyOrBuilder;
import java.math.BigInteger;
import java.util.Base64;
import java.util.List;
import java.util.regex.Pattern;

/// The JSON that scripts see: a message's fields under their own names, and the keys that the first release had.
///
/// Counts, sizes and times are numbers. Identifiers of 64 bits are strings, because many programs round large numbers.
final class ScriptJson {
    private static final Pattern IDENTIFIER =
            Pattern.compile("(.*_)?(inos?|dir|seq|id|version|major|minor|project|group|pos)|second|third");

    private ScriptJson() {}

    static JsonElement of(MessageOrBuilder message) {
        var json = new JsonObject();
        for (var field : message.getDescriptorForType().getFields()) {
            if (field.isRepeated()) {
                json.add(field.getName(), repeated(field, (List<?>) message.getField(field)));
            } else if (!field.hasPresence() || message.hasField(field)) {
                json.add(field.getName(), value(field, message.getField(field)));
            }
        }
        return withFirstKeys(message, json);
    }

    private static JsonElement repeated(FieldDescriptor field, List<?> values) {
        if (!field.isMapField()) {
            var array = new JsonArray();
            values.forEach(value -> array.add(value(field, value)));
            return array;
        }
        var map = new JsonObject();
        for (var value : values) {
            var entry = value(field, value).getAsJsonObject();
            map.add(entry.get("key").getAsString(), entry.get("value"));
        }
        return map;
    }

    private static JsonElement value(FieldDescriptor field, Object value) {
        return switch (field.getType()) {
            case MESSAGE, GROUP -> of((MessageOrBuilder) value);
            case BOOL -> new JsonPrimitive((Boolean) value);
            case STRING, ENUM -> new JsonPrimitive(value.toString());
            case BYTES -> new JsonPrimitive(Base64.getEncoder().encodeToString(((ByteString) value).toByteArray()));
            case UINT32, FIXED32 -> new JsonPrimitive(Integer.toUnsignedLong((Integer) value));
            case FIXED64 -> new JsonPrimitive(Long.toUnsignedString((Long) value));
            case UINT64 -> IDENTIFIER.matcher(field.getName()).matches() ? new JsonPrimitive(Long.toUnsignedString((Long) value))
                    : new JsonPrimitive(new BigInteger(Long.toUnsignedString((Long) value)));
            case INT32, SINT32, SFIXED32, INT64, SINT64, SFIXED64, FLOAT, DOUBLE -> new JsonPrimitive((Number) value);
        };
    }

    private static JsonElement withFirstKeys(MessageOrBuilder message, JsonObject json) {
        switch (message) {
            case InodePathsOrBuilder _ -> {
                return json.get("paths");
            }
            case HistoryReport.SampleOrBuilder _ -> {
                return json.get("values");
            }
            case SpaceReportOrBuilder space -> json.addProperty("inodes", space.getInodeCount());
            case CheckReportOrBuilder check -> json.addProperty("sound", check.getProblemCount() == 0);
            case ResizedOrBuilder _ -> json.addProperty("done", true);
            case OrderReplyOrBuilder reply -> {
                json.addProperty("done", reply.getRefused().isEmpty());
                if (!reply.getRefused().isEmpty()) json.addProperty("why", reply.getRefused());
            }
            case NodeReportOrBuilder node -> node(node, json);
            case MountsSeen.MountOrBuilder mount -> json.addProperty("rid_hex", "%016x".formatted(mount.getRid()));
            case StatMoreReplyOrBuilder stat -> {
                json.addProperty("crtime", "%d.%09d".formatted(stat.getCrtimeSec(), stat.getCrtimeNsec()));
                // Every release has had these two counts in quotes.
                json.addProperty("online_blocks", Long.toString(stat.getOnlineBlocks()));
                json.addProperty("offline_blocks", Long.toString(stat.getOfflineBlocks()));
            }
            case MadeVolumeOrBuilder made -> made(made, json);
            default -> { }
        }
        return json;
    }

    private static void node(NodeReportOrBuilder node, JsonObject json) {
        boolean onlyCrashes = node.getConditionsList().stream().filter(found -> found.getSeverity().equals("critical"))
                .map(ConditionReport::getName).toList().equals(List.of("crash-loop"));
        boolean ready = node.getWhyNotReady().isEmpty() && (!node.getHealth().equals("failed") || onlyCrashes);
        json.addProperty("ready", ready);
        json.addProperty("why_not", ready ? null : node.getWhyNotReady());
        if (!node.hasSlot()) json.add("slot", JsonNull.INSTANCE);
        if (!node.hasTerm()) json.add("term", JsonNull.INSTANCE);
    }

    private static void made(MadeVolumeOrBuilder made, JsonObject json) {
        json.addProperty("meta_block_bytes", DeviceLabel.METADATA_BLOCK_BYTES);
        json.addProperty("data_block_bytes", DeviceLabel.DATA_BLOCK_BYTES);
        var slots = new JsonArray();
        for (var text : made.getQuorumSlotsList()) {
            var slot = QuorumSlot.parse(text);
            var one = new JsonObject();
            one.addProperty("nr", slot.nr());
            one.addProperty("address", slot.address());
            one.addProperty("port", slot.port());
            slots.add(one);
        }
        json.add("quorum_slots", slots);
    }
}
