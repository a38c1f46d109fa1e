package dev.cairn.tier;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import dev.cairn.proto.Note;
import dev.cairn.proto.StatMoreReply;
import dev.cairn.proto.WriteNotes;
import java.util.List;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

class TierTest {
    private static final TierCopy OLD = new TierCopy(1, 10, "packs/1.0", 5, "aa"), NEW = new TierCopy(2, 20, "packs/2.0", 0, "bb");

    private final Tier tier = new Tier("cold", 255);
    private final TreeMap<String, String> notes = new TreeMap<>();

    private TierFile file() {
        var file = StatMoreReply.newBuilder().setDataVersion(7);
        notes.forEach((name, value) -> file.addNotes(Note.newBuilder().setName(ByteString.copyFromUtf8(name))
                .setValue(ByteString.copyFromUtf8(value))));
        return TierFile.of(file.build());
    }

    private void write(WriteNotes changes) {
        for (var note : changes.getNotesList())
            if (note.hasValue()) notes.put(note.getName().toStringUtf8(), note.getValue().toStringUtf8());
            else assertThat(notes.remove(note.getName().toStringUtf8())).as("what goes was there").isNotNull();
    }

    @Test
    void a_file_knows_its_last_copy_and_nothing_of_those_before() {
        write(tier.copied(file(), OLD, 1000));
        assertThat(tier.copy(file())).isEqualTo(OLD);
        write(tier.copied(file(), NEW, 2000));
        assertThat(tier.copy(file())).isEqualTo(NEW);
        assertThat(notes).containsOnlyKeys("cairn.hide.copy.cold", "cairn.hide.indx.here.cold.255.2000", "cairn.hide.srch.totl.packs/2.0.255.0.0");
        assertThat(tier.copied(file(), NEW, 2000).getNotesList()).isEmpty();
    }

    @Test
    void it_stands_in_the_index_while_its_contents_are_here() {
        write(tier.copied(file(), OLD, 1000));
        write(tier.unlisted(file()));
        assertThat(notes).containsOnlyKeys("cairn.hide.copy.cold", "cairn.hide.srch.totl.packs/1.0.255.0.0");
        write(tier.listed(file(), 3000));
        assertThat(notes).containsKey("cairn.hide.indx.here.cold.255.3000");
        write(tier.forgotten(file()));
        assertThat(notes).isEmpty();
    }

    @Test
    void a_copy_that_moves_leaves_the_file_where_it_stands_in_the_index() {
        write(tier.copied(file(), OLD, 1000));
        var moved = new TierCopy(OLD.version(), OLD.size(), "packs/3.0", 7, OLD.sum());
        write(tier.moved(file(), moved));
        assertThat(tier.copy(file())).isEqualTo(moved);
        assertThat(notes).containsOnlyKeys("cairn.hide.copy.cold", "cairn.hide.indx.here.cold.255.1000", "cairn.hide.srch.totl.packs/3.0.255.0.0");
    }

    @Test
    void contents_that_are_lost_are_so_until_the_file_is_copied_anew() {
        write(tier.restoredWithoutCopy(file()));
        assertThat(tier.hasLost(file(), 7)).isTrue();
        assertThat(tier.hasLost(file(), 8)).as("written since").isFalse();
        write(tier.copied(file(), NEW, 2000));
        assertThat(notes).hasSize(3);
        assertThat(tier.hasLost(file(), 7)).isFalse();
    }

    @Test
    void tiers_leave_each_others_notes_alone() {
        var other = new Tier("warm", 254);
        write(tier.copied(file(), OLD, 1000));
        write(other.copied(file(), NEW, 1000));
        write(other.forgotten(file()));
        assertThat(tier.copy(file())).isEqualTo(OLD);
        assertThat(notes).hasSize(3);
    }

    @Test
    void a_note_that_nobody_understands_is_no_copy() {
        notes.put("cairn.hide.copy.cold", "1 2 three");
        assertThat(tier.copy(file())).isNull();
    }

    /// Names and numbers stand in the names of attributes.
    @Test
    void names_are_plain() {
        for (var name : List.of("", "a.b", "A", "-a", "a b")) assertThatThrownBy(() -> new Tier(name, 1)).as(name).hasMessageContaining("not a valid tier name");
    }
}
