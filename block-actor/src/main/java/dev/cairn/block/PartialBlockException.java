package dev.cairn.block;

import org.jspecify.annotations.NullMarked;

/// A chunk with fragments has refused a write of less than a block. The writer has to plan again, with whole blocks.
@NullMarked
public final class PartialBlockException extends DeviceException {
    private static final long serialVersionUID = 1;

    public PartialBlockException(String message) {
        super(message);
    }
}
