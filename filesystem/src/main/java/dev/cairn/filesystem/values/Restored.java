package dev.cairn.filesystem.values;

/// Attributes of a file as an archive's catalogue has them; null leaves one alone.
///
/// @param size        with `dataVersion`, of a regular file that has never been written
/// @param offline     all of `size` is in the archive, with this `dataVersion`. Otherwise it is a hole
/// @param ctime       which no other call can set
/// @param crtime      the same
/// @param project     which what is made in a directory inherits
/// @param retained    without end, or not at all. What is retained gets no other attributes, unless that ends with them
public record Restored(Long dataVersion, Long size, boolean offline, Time ctime, Time crtime, Long project, Boolean retained) {
    public boolean onlyRetains() {
        return equals(new Restored(null, null, false, null, null, null, retained));
    }
}
