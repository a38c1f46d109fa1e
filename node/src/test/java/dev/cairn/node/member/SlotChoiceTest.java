package dev.cairn.node.member;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotTable;
import dev.cairn.proto.JoinRequest;
import dev.cairn.quorum.SlotChange;
import java.util.Optional;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class SlotChoiceTest {
    private static final JoinRequest NEW = JoinRequest.newBuilder().setAddress("10.0.0.99").setPort(12345).build();

    private static SlotTable slots(int count) {
        return SlotTable.of(IntStream.range(0, count).mapToObj(nr -> new QuorumSlot(nr, "10.0.0." + nr, 12345)).toList());
    }

    private static Optional<SlotChange> choice(int count, int voters, Set<Integer> dead, Set<Integer> former, JoinRequest asked) {
        return new SlotChoice(slots(count), slots(voters).all(), dead, former).change(asked);
    }

    private static QuorumSlot newAt(int nr) {
        return new QuorumSlot(nr, NEW.getAddress(), NEW.getPort());
    }

    @Test
    void machinesGetSlotsUpToTheLimit() {
        assertThat(choice(4, 4, Set.of(), Set.of(), NEW)).contains(new SlotChange.Add(newAt(4)));
        assertThat(choice(5, 5, Set.of(), Set.of(), NEW)).isEmpty();
    }

    @Test
    void aDeadVoterIsReplacedAndASlotThatIsStillStartingIsNot() {
        assertThat(choice(3, 3, Set.of(1), Set.of(), NEW)).contains(new SlotChange.Replace(newAt(1)));
        assertThat(choice(2, 1, Set.of(1), Set.of(), NEW)).contains(new SlotChange.Add(newAt(2)));
        assertThat(choice(5, 4, Set.of(4), Set.of(), NEW)).contains(new SlotChange.Replace(newAt(4)));
    }

    @Test
    void aMachineThatComesBackTakesItsOwnSlot() {
        assertThat(choice(5, 5, Set.of(1, 3), Set.of(3), NEW)).contains(new SlotChange.Replace(newAt(3)));
        var sameAddress = NEW.toBuilder().setAddress("10.0.0.3").build();
        assertThat(choice(5, 5, Set.of(1, 3), Set.of(), sameAddress).orElseThrow().nr()).isEqualTo(3);
        assertThat(choice(5, 5, Set.of(1, 3), Set.of(), sameAddress.toBuilder().setSlot(3).build())).isEmpty();
        assertThat(choice(3, 3, Set.of(1, 2), Set.of(), NEW.toBuilder().setSlot(2).build())).contains(new SlotChange.Replace(newAt(2)));
    }

    @Test
    void aSlotThatWasReplacedIsNobodysClaim() {
        assertThat(choice(3, 3, Set.of(), Set.of(), NEW.toBuilder().setSlot(2).setSlotSince(7).build()))
                .contains(new SlotChange.Add(newAt(3)));
    }
}
