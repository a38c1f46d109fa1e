package dev.cairn.node.cluster;

import dev.cairn.proto.ClusterMachine;
import dev.cairn.proto.ClusterMountOrBuilder;
import dev.cairn.proto.ClusterNode;
import dev.cairn.proto.ClusterSlot;
import java.util.Locale;
import org.jspecify.annotations.NullMarked;

/// The states in the rows of a cluster's report.
///
/// The report has them as words, because scripts read its JSON. A node of a later version may send a word that is missing here.
@NullMarked
public final class RowStates {
    public enum NodeState {
        UP, STALE, STOPPED,
        /// The node has never reported.
        UNKNOWN,
        /// The node is a read-only client, which sends no reports.
        READER;

        public String text() {
            return word(this);
        }

        public boolean matches(ClusterNode node) {
            return node.getState().equals(text());
        }
    }

    public enum SlotState {
        UP, DOWN, UNKNOWN,
        /// The slot runs, and counts towards no majority.
        NO_VOTE;

        public String text() {
            return word(this);
        }

        public boolean matches(ClusterSlot slot) {
            return slot.getState().equals(text());
        }
    }

    public enum MountState {
        SERVING, NOT_SERVING, STARTING, SILENT, GIVEN_UP, UNKNOWN;

        public String text() {
            return word(this);
        }

        public boolean matches(ClusterMountOrBuilder mount) {
            return mount.getState().equals(text());
        }
    }

    public enum DiskMark {
        IN, OUT, REMOVING, UNKNOWN,
        /// The disk is in, and a condition names it.
        AILING;

        /// @param disk must come from this process's [MachineRows]
        public static DiskMark of(ClusterMachine.Disk disk) {
            return valueOf(disk.getMark().toUpperCase(Locale.ROOT));
        }

        public String text() {
            return word(this);
        }
    }

    private RowStates() {}

    private static String word(Enum<?> state) {
        return state.name().toLowerCase(Locale.ROOT).replace('_', '-');
    }
}
