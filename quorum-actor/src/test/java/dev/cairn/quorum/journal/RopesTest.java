package dev.cairn.quorum.journal;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.UnsafeByteOperations;
import dev.cairn.proto.ServerSnapshot;
import java.util.UUID;
import org.junit.jupiter.api.Test;

class RopesTest {
    @Test
    void largeFieldsAreSharedAndTheFormatIsThatOfProtobuf() throws InvalidProtocolBufferException {
        var large = new byte[300_000];
        var builder = ServerSnapshot.newBuilder().setEventNr(7).setDataFree(UnsafeByteOperations.unsafeWrap(large)).addRoundRunIds(3)
                .addRoundRunIds(4).setChangedUnixSeconds(9);
        builder.addMountsBuilder().setRid(1);
        builder.addMountsBuilder().setRid(2).setDataShare(builder.getDataFree()).setServed(true);
        builder.addMountsBuilder().setRid(3);
        var snapshot = builder.build();

        var bytes = Ropes.serialize(snapshot);
        assertThat(bytes.equals(snapshot.toByteString())).isTrue();
        assertThat(RatisJournal.idOf(bytes)).isEqualTo(UUID.nameUUIDFromBytes(bytes.toByteArray()).getMostSignificantBits());
        var parsed = Ropes.parse(ServerSnapshot.newBuilder(), bytes).build();
        assertThat(parsed.equals(snapshot)).isTrue();
        assertThatThrownBy(() -> Ropes.parse(ServerSnapshot.newBuilder(), bytes.substring(0, 400_000)))
                .isInstanceOf(InvalidProtocolBufferException.class);
        large[1000] = 1;
        assertThat(parsed.getMounts(1).getDataShare().byteAt(1000)).isOne();
    }
}
