package dev.cairn.quorum.server.replication;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.chunks.Code;
import dev.cairn.proto.CopyPolicy;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.ServerReply;
import org.junit.jupiter.api.Test;

/// An operator gives further orders before a conversion has ended.
class ConversionOrdersTest {
    private static final long DISK_BYTES = PlacedVolume.GIB / 2;

    private final PlacedVolume volume = new PlacedVolume(DISK_BYTES);

    /// @param machines a letter for each disk
    private void make(String machines, String form, double full) {
        machines.chars().skip(1).forEach(machine -> volume.add(Character.toString(machine), DISK_BYTES));
        ask(form);
        volume.settle();
        volume.fill(full);
    }

    private void ask(String form) {
        var reply = volume.order(ManageCopies.newBuilder().setPolicy(Code.parse(form).applyTo(CopyPolicy.newBuilder())));
        assertThat(reply.hasRefused()).as("%s", reply.getRefused()).isFalse();
        volume.plan();
    }

    private ServerReply remove(int deviceNr) {
        return volume.order(ManageCopies.newBuilder().addRemove(deviceNr));
    }

    @Test
    void a_third_form_adds_no_copies_to_the_chunks_that_still_have_the_first() {
        make("aaaabbbbcccc", "2", 0.8);
        ask("8+2");
        ask("4+2");
        volume.settle();
        assertThat(volume.state.pools().dataFree().blocks()).isPositive();
        assertThat(volume.report().hasUnconvertedBytes()).isFalse();
        assertThat(volume.report().getFewestDisks()).isEqualTo(3);
    }

    @Test
    void a_disk_that_the_former_parity_needs_stays_until_the_conversion_has_ended() {
        make("aabbcc", "4+2", 0.5);
        ask("2");
        assertThat(remove(0).getRefused().toString()).contains("4+2 needs 6 working disks", "wait for the conversion");
        volume.settle();
        assertThat(remove(0).hasRefused()).isFalse();
    }
}
