package dev.cairn.block;

import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.UnknownFieldSet;
import dev.cairn.proto.DeviceLabel;
import dev.cairn.proto.LabelledSlot;

/// The label message of format 1. It has no secret, and field 7 holds the slots themselves where later formats have a table.
final class Format1Label {
    private static final int SLOTS = DeviceLabel.SLOTS_FIELD_NUMBER;

    private Format1Label() {}

    /// Parses the label message of any format.
    static DeviceLabel parse(byte[] bytes) throws InvalidProtocolBufferException {
        var fields = UnknownFieldSet.parseFrom(bytes);
        if (fields.hasField(DeviceLabel.SECRET_FIELD_NUMBER)) return DeviceLabel.parseFrom(bytes);
        var label = DeviceLabel.parseFrom(fields.toBuilder().clearField(SLOTS).build().toByteString()).toBuilder();
        for (var slot : fields.getField(SLOTS).getLengthDelimitedList()) label.getSlotsBuilder().addSlots(LabelledSlot.parseFrom(slot));
        return label.setFormat(Formats.V1).build();
    }

    /// A label that is repaired before the conversion must stay readable for the program that made it.
    static byte[] toBytes(DeviceLabel label) {
        var slots = UnknownFieldSet.Field.newBuilder();
        label.getSlots().getSlotsList().forEach(slot -> slots.addLengthDelimited(slot.toByteString()));
        var fields = UnknownFieldSet.newBuilder().addField(SLOTS, slots.build()).build();
        return label.toBuilder().clearSlots().setUnknownFields(fields).build().toByteArray();
    }
}
