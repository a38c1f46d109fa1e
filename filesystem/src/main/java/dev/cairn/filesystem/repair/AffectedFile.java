package dev.cairn.filesystem.repair;

import java.util.List;

/// One line of a repair's report.
///
/// @param path    from the root, without a leading slash, as it is after the repair; null when the file has none
/// @param details a sentence each
public record AffectedFile(long ino, byte[] path, Verdict verdict, List<String> details) {}
