package dev.cairn.maintenance.scrub;

import org.jspecify.annotations.NullMarked;

/// The contents that a file has had at one `data_version`.
@NullMarked
record FileVersion(long ino, long dataVersion) {}
