package dev.cairn.text;

import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import dev.cairn.proto.AgentReport;
import dev.cairn.proto.ClusterDevice;
import java.util.List;
import java.util.Set;

/// Removes from a report what only the holder of the token may read: the paths of the volume's files, and the messages of tier
/// agents, which may quote a policy or a credentials file.
///
/// Whoever adds to a report keeps one of two rules. A path stands in a field that is named `path` or `path_base64`, at any depth. Or
/// a text names the file by its inode number and gets the path from [#withDetails].
///
/// The paths of the nodes' own directories and devices stay. Scripts and the page rely on them, and they name no file of the volume.
public final class Redaction {
    private static final String DETAILS = "; details: ";
    private static final Set<String> PATH_FIELDS = Set.of("path", "path_base64");
    private static final FieldDescriptor AGENT_TROUBLE = AgentReport.getDescriptor().findFieldByNumber(AgentReport.TROUBLE_FIELD_NUMBER);

    private Redaction() {}

    /// The details come last and after a fixed mark, so no file name can make a part of them public.
    public static String withDetails(String text, String details) {
        return details.isEmpty() ? text : text + DETAILS + details;
    }

    /// The text and then its details, if it has any, for a reader who may see both.
    public static List<String> detailsApart(String text) {
        return List.of(text.split(DETAILS, 2));
    }

    public static Message of(Message report) {
        var redacted = report.toBuilder();
        report.getAllFields().forEach((field, value) -> {
            if (PATH_FIELDS.contains(field.getName()) && !(report instanceof ClusterDevice)) {
                redacted.clearField(field);
            } else if (field.equals(AGENT_TROUBLE)) {
                redacted.setField(field, "the agent reports a problem");
            } else {
                redacted.setField(field, ofValue(value));
            }
        });
        return redacted.build();
    }

    private static Object ofValue(Object value) {
        return switch (value) {
            case Message message -> of(message);
            case List<?> values -> values.stream().map(Redaction::ofValue).toList();
            case String text when text.contains(DETAILS) -> text.substring(0, text.indexOf(DETAILS));
            default -> value;
        };
    }
}
