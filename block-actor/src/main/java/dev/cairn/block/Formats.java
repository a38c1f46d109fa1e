package dev.cairn.block;

import java.util.regex.Pattern;

/// The numbers of the volume formats, and what this program says about itself when it meets another node.
/// docs/architecture.md lists what differs between the formats.
public final class Formats {
    /// One machine only. A node converts such a volume before it uses it.
    public static final int V1 = 1;
    /// Clusters. Nodes of Cairn 0.1 may use such a volume, so nobody stores or sends what they cannot read or ignore.
    public static final int V2 = 2;
    /// Needs Cairn 0.2 on every node.
    public static final int V3 = 3;
    /// Needs Cairn 0.3 on every node.
    public static final int V4 = 4;
    /// Parity. Needs Cairn 0.5 on every node, so a volume gets this format only when an operator asks for parity.
    public static final int V5 = 5;
    /// Restores take blocks back from snapshots. Needs Cairn 0.9 on every node, so a volume gets this format only on request.
    public static final int V6 = 6;
    /// The format of new volumes, and the one that `cairn upgrade` gives.
    public static final int DEFAULT = V4;
    /// The highest format that this program opens.
    public static final int NEWEST = V6;
    private static final Pattern BEFORE_GATHERED_NEWS = Pattern.compile("0\\.[0-8]\\b");
    private static final Pattern BEFORE_REPORTED_READERS = Pattern.compile("0\\.[0-9]\\b");

    private Formats() {}

    /// The meaning of a format field in a message. Format 2 had no such fields, so they read as 0.
    public static int ofField(int field) {
        return field == 0 ? V2 : field;
    }

    /// The version of this program.
    public static String programVersion() {
        var version = Formats.class.getPackage().getImplementationVersion();
        return version == null ? "development" : version;
    }

    /// The meaning of a version field in a message. Cairn 0.1 did not send its version.
    public static String versionOfField(String field) {
        return field.isEmpty() ? "0.1" : field;
    }

    /// Whether a node of this version knows the messages that keep an idle client's traffic small, which came with Cairn 0.9. A field
    /// could not say so, because an older slot refuses a read-only client's unknown fields.
    public static boolean knowsGatheredNews(String version) {
        return !BEFORE_GATHERED_NEWS.matcher(versionOfField(version)).lookingAt();
    }

    /// Whether a mount of this version tells a restore of its readers, and refuses to open a file that a restore has removed.
    public static boolean reportsReaders(String version) {
        return !BEFORE_REPORTED_READERS.matcher(versionOfField(version)).lookingAt();
    }

    /// Why this program refuses a volume of a higher format.
    public static String tooNew(int format) {
        return "the volume has format %s, and this Cairn (%s) opens formats up to %d; use a newer Cairn"
                .formatted(Integer.toUnsignedString(format), programVersion(), NEWEST);
    }
}
