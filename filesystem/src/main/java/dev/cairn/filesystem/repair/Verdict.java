package dev.cairn.filesystem.repair;

/// What has become of a file that the damage has touched, from the best to the worst.
public enum Verdict {
    /// It is provably what it was.
    RESTORED,
    /// It is whole as far as is known, but some of its blocks have lost their checksums.
    UNVERIFIED,
    /// A name of it is lost or may be outdated. Of a directory: a name in it.
    NAME_LOST,
    /// Its owner, mode, times, length or extended attributes are lost or may be outdated.
    ATTRIBUTES_LOST,
    /// It has contents from an earlier time, which may have been changed since.
    OUTDATED,
    /// A part of it gives EIO.
    CONTENTS_LOST,
    /// Nothing of it can be kept.
    REMOVED;

    public boolean isLoss() {
        return compareTo(UNVERIFIED) > 0;
    }
}
