package dev.cairn.linux;

import java.util.Optional;

/// The processors whose numbers for flags and system calls Cairn knows. On any other one the same numbers mean other things.
public enum Architecture {
    X86_64, AARCH64;

    /// @param name as Java's `os.arch` has it
    static Optional<Architecture> of(String name) {
        return Optional.ofNullable(switch (name) {
            case "amd64", "x86_64" -> X86_64;
            case "aarch64" -> AARCH64;
            default -> null;
        });
    }

    /// Why Cairn cannot run on this machine; empty if it can.
    public static Optional<String> refusal() {
        var name = System.getProperty("os.arch");
        return of(name).isPresent() ? Optional.empty()
                : Optional.of("this machine's architecture is %s, and Cairn runs only on x86-64 and aarch64".formatted(name));
    }

    /// The number that this machine uses.
    static int choose(int onX86, int onAarch64) {
        var own = of(System.getProperty("os.arch")).orElseThrow(() -> new UnsupportedOperationException(refusal().orElseThrow()));
        return own == X86_64 ? onX86 : onAarch64;
    }
}
