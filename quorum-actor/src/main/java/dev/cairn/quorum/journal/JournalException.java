package dev.cairn.quorum.journal;

/// The journal cannot do what was asked: the message says which file or slot, and what to do.
public sealed class JournalException extends RuntimeException {
    private static final long serialVersionUID = 1;

    /// For damaged files of the only slot. A backup is older than the devices, unless the volume has not run since.
    static final String ADVICE = "Repair the file if you can; a backup of it lacks all changes since, and a tier can restore the volume";

    public JournalException(String message) {
        super(message);
    }

    public JournalException(String message, Throwable cause) {
        super(message, cause);
    }

    /// Somebody else writes to the stream now.
    public static final class Superseded extends JournalException {
        private static final long serialVersionUID = 1;

        public Superseded(String message) {
            super(message);
        }
    }

    /// The volume has come further than its journal says, and only an operator can decide how to go on.
    public static final class Incomplete extends JournalException {
        private static final long serialVersionUID = 1;

        public Incomplete(String message) {
            super(message);
        }
    }

    /// A file is damaged. The message has the advice for a volume's only slot; a slot among several gives other advice.
    static final class Damaged extends JournalException {
        private static final long serialVersionUID = 1;
        final String finding;

        Damaged(String finding) {
            super(finding + ". " + ADVICE);
            this.finding = finding;
        }
    }
}
