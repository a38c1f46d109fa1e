package dev.cairn.gateway;

import org.jspecify.annotations.NullMarked;

/// A line of a configuration that its server would not take as the operator has meant it.
@NullMarked
public record ConfigSlip(int line, String what) {
    @Override
    public String toString() {
        return "line %d: %s".formatted(line, what);
    }
}
