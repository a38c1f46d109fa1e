package dev.cairn.node;

import com.google.protobuf.DescriptorProtos.DescriptorProto;
import com.google.protobuf.DescriptorProtos.EnumDescriptorProto;
import com.google.protobuf.DescriptorProtos.FileDescriptorSet;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.FileDescriptor;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.CatalogueHead;
import dev.cairn.proto.DeviceRequest;
import dev.cairn.proto.Format1Entry;
import dev.cairn.proto.GatewaySettings;
import dev.cairn.proto.Handshake;
import dev.cairn.proto.JournalEntry;
import dev.cairn.proto.KnownSuperblocks;
import dev.cairn.proto.Member;
import dev.cairn.proto.MirrorFrame;
import dev.cairn.proto.NodeRequest;
import dev.cairn.proto.SavedNode;
import dev.cairn.proto.ScrubReport;
import dev.cairn.proto.SecretRequest;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerSnapshot;
import dev.cairn.proto.SharedOut;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

import static org.assertj.core.api.Assertions.assertThat;

/// Field numbers mean what they meant in every release. The files in `releases` are the output of `protoc -o` at each one.
class FieldNumbersTest {
    private static final List<FileDescriptor> ROOTS = Stream.of(AdminRequest.getDescriptor(), CatalogueHead.getDescriptor(),
            DeviceRequest.getDescriptor(), Format1Entry.getDescriptor(), Handshake.getDescriptor(), JournalEntry.getDescriptor(),
            NodeRequest.getDescriptor(), ScrubReport.getDescriptor(), ServerEvent.getDescriptor(), SharedOut.getDescriptor(),
            Member.getDescriptor(), SecretRequest.getDescriptor(), SavedNode.getDescriptor(), MirrorFrame.getDescriptor(),
            KnownSuperblocks.getDescriptor(), GatewaySettings.getDescriptor()).map(Descriptor::getFile).toList();

    @ParameterizedTest
    @ValueSource(strings = {"format-2", "format-3", "format-4", "0.4", "0.5", "0.6", "0.7", "0.8", "0.9"})
    void every_field_of_a_release_is_unchanged(String release) throws IOException {
        var changed = released(release).entrySet();
        changed.removeAll(present().entrySet());
        assertThat(changed).as("fields that were changed or removed").isEmpty();
    }

    @Test
    void a_number_of_format_1_is_unchanged_or_unused_unless_format_2_took_it() throws IOException {
        var first = released("format-1");
        first.keySet().removeAll(released("format-2").keySet());
        var present = present();
        present.keySet().retainAll(first.keySet());
        assertThat(present.entrySet()).isSubsetOf(first.entrySet());
    }

    /// Format 2 gave these two stored counts other wire types, so their old values are skipped and never misread.
    @Test
    void the_inode_counts_of_format_1_are_not_read_as_totals() throws IOException {
        assertThat(ServerEvent.LogRecorded.parseFrom(new byte[] {6 << 3, 2}).getTotalsList()).isEmpty();
        assertThat(ServerSnapshot.parseFrom(new byte[] {7 << 3, 2}).getTotalsList()).isEmpty();
    }

    private static Map<String, String> released(String release) throws IOException {
        var fields = new TreeMap<String, String>();
        try (var in = FieldNumbersTest.class.getResourceAsStream("/releases/" + release + ".desc")) {
            for (var file : FileDescriptorSet.parseFrom(in).getFileList()) {
                add("", file.getMessageTypeList(), file.getEnumTypeList(), fields);
            }
        }
        return fields;
    }

    private static Map<String, String> present() {
        var fields = new TreeMap<String, String>();
        var files = new ArrayDeque<>(ROOTS);
        while (!files.isEmpty()) {
            var file = files.remove();
            files.addAll(file.getDependencies());
            add("", file.toProto().getMessageTypeList(), file.toProto().getEnumTypeList(), fields);
        }
        return fields;
    }

    private static void add(String outer, List<DescriptorProto> messages, List<EnumDescriptorProto> enums, Map<String, String> fields) {
        for (var type : enums) {
            type.getValueList().forEach(value -> fields.put(outer + type.getName() + " " + value.getNumber(), value.getName()));
        }
        for (var message : messages) {
            var name = outer + message.getName();
            message.getFieldList().forEach(field -> fields.put(name + " " + field.getNumber(),
                    "%s %s%s %s".formatted(field.getLabel(), field.getType(), field.getTypeName(), field.getName())));
            add(name + ".", message.getNestedTypeList(), message.getEnumTypeList(), fields);
        }
    }
}
