/// The journal of a volume's server: a Pekko Persistence journal and snapshot store. What is acknowledged has been fsynced, by
/// the only quorum slot or by a majority of several.
///
/// Start at [Journal][dev.cairn.quorum.journal.Journal]: one slot has a log in a file (`FileJournal`), several have a Raft group
/// (`RatisJournal`); a volume uses one of them at a time. The plugins find it through
/// [JournalExtension][dev.cairn.quorum.journal.JournalExtension]. `JournalState` is the core of both: what each entry of the
/// log does. `SnapshotFile` is the state's image on disk. Damage to any file is an error with the file's name (`FileLog`, `RaftFiles`).
///
/// From format 4 on the metadata device has a journal too, and the only slot has no other: `DeviceLog` writes it, `LogScan` reads it,
/// and `JournalNotes` has what the label area says of it. The server decides what goes there (`TermJournal`).
///
/// Who may write: a server that starts claims its stream, which raises the epoch; entries with an older epoch, or with a
/// gap before them, change nothing. So a server that has been replaced cannot write, whatever it believes.
///
/// How much disk: the state has the events since the latest snapshot and that snapshot. Its image replaces the log with each
/// snapshot (a file), or when some megabytes of log have been applied (Raft).
///
/// When a volume gets more slots, the journal of the first one becomes the beginning of the group's: at its next start `FileJournal`
/// leaves its files under a name that no single slot starts from, a group of this slot alone takes them as its first entries, then
/// they are deleted and the others may come.
package dev.cairn.quorum.journal;
