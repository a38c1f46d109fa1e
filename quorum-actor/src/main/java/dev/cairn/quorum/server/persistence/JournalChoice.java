package dev.cairn.quorum.server.persistence;

import dev.cairn.block.Formats;
import dev.cairn.quorum.journal.JournalException;
import dev.cairn.quorum.journal.LogScan;
import dev.cairn.quorum.state.ServerState;

/// Chooses between the state from the slots' files and the one on the metadata device, and refuses both if the volume has come further.
/// A server that starts and a command for a stopped volume apply the same rules.
///
/// @param device the metadata device's name
/// @param format of the labels
/// @param shared the slots have a Raft group
/// @param born   the labels say that the journal has been written
record JournalChoice(long fsid, String device, int format, boolean shared, boolean born) {
    /// Before format 4 the slots of a group find old files by marks of their own.
    boolean needsDevices() {
        return format >= Formats.V4 || !shared;
    }

    /// Whether the slots' files are of any account.
    boolean needsFiles() {
        return format < Formats.V4 || shared;
    }

    /// The newer state, even if it is not the volume's latest one.
    ServerState best(ServerState fromFiles, LogScan scan) {
        return scan.newest().filter(newest -> format >= Formats.V4 && newest.eventNr() > fromFiles.eventNr()).map(DeviceJournal::stateOf)
                .orElse(fromFiles);
    }

    /// As [#best].
    ///
    /// @throws JournalException.Incomplete saying what is missing and what to do
    ServerState complete(ServerState fromFiles, LogScan scan) {
        var state = best(fromFiles, scan);
        if (!born) {
            return state;
        }
        if (!needsFiles() && scan.newest().isEmpty()) {
            throw new JournalException.Incomplete(("%s: the volume's journal is missing from it, or both copies of its beginning are "
                    + "damaged. Check that this is the right device; a tier can restore the volume").formatted(device));
        }
        if (!state.initialized()) {
            throw new JournalException.Incomplete(("the journal of volume %016x is empty, but its label says that it was in "
                    + "use: the volume's space and files are recorded there, and starting without it would give away blocks "
                    + "in use. Use the state directory that its node had before").formatted(fsid));
        }
        if (state.eventNr() >= scan.durableEventNr()) {
            return state;
        }
        if (format < Formats.V4) {
            throw new JournalException.Incomplete(("the journal in the state directory is older than the devices: it ends at event %d, "
                    + "and they have seen event %d. Using it would destroy newer files, so put the latest journal back. If that is gone, "
                    + "'cairn recover --accept-loss --state STATE' goes on with this one")
                    .formatted(state.eventNr(), scan.durableEventNr()));
        }
        throw new JournalException.Incomplete(("%s: both copies of a part of the journal are damaged: it can be read up to event %d, "
                + "and the volume had reached event %d. Repair the disk if you can. Otherwise 'cairn recover --accept-loss META DATA' "
                + "goes on with what is left").formatted(device, state.eventNr(), scan.durableEventNr()));
    }
}
