package dev.cairn.fuse.wire;

import java.util.Map;
import java.util.TreeSet;

/// A setting for tests: the bridge uses only what an older Linux offers. That withholds capabilities, notices, opcodes and flags of
/// open files. It does not bring back the older kernel's page cache, which only that kernel can show.
///
/// @param minor the newest version of the protocol that the kernel speaks
/// @param flags the capabilities that it knows
public record OlderKernel(int minor, long flags) {
    public static final String PROPERTY = "cairn.kernel";
    /// Stands in for the property in the nodes that a test launches.
    public static final String VARIABLE = "CAIRN_TEST_KERNEL";

    private static final Map<String, OlderKernel> RELEASES = Map.of("5.4", of(31, 25), "5.15", of(34, 29), "6.1", of(38, 33),
            "6.8", of(39, 36), "6.12", of(41, 40));

    private static OlderKernel of(int minor, int lastFlagBit) {
        return new OlderKernel(minor, (2L << lastFlagBit) - 1);
    }

    /// The kernel that this process is to assume. Without the setting it withholds nothing.
    public static OlderKernel assumed() {
        String release = System.getProperty(PROPERTY, System.getenv(VARIABLE));
        return release == null ? new OlderKernel(FuseProtocol.MINOR_NEWEST, -1) : named(release);
    }

    public static OlderKernel named(String release) {
        if (!RELEASES.containsKey(release)) {
            throw new IllegalArgumentException("%s or %s is '%s'; use one of %s".formatted(PROPERTY, VARIABLE, release,
                    new TreeSet<>(RELEASES.keySet())));
        }
        return RELEASES.get(release);
    }

    public InitNegotiation limit(InitNegotiation negotiated) {
        return new InitNegotiation(Math.min(minor, negotiated.minor()), flags & negotiated.flags(), negotiated.maxReadahead());
    }

    /// A newer kernel that gets ENOSYS for one of the other opcodes goes on as this one would.
    public boolean sends(int opcode) {
        return switch (opcode) {
            case FuseProtocol.TMPFILE -> minor >= 37;
            case FuseProtocol.STATX -> minor >= 39;
            case FuseProtocol.COPY_FILE_RANGE_64 -> minor >= 45;
            default -> true;
        };
    }

    /// Returns the FOPEN_ flags without those that this kernel ignores.
    public int heeded(int openedAs) {
        return openedAs & ~((minor < 35 ? FuseProtocol.FOPEN_NOFLUSH : 0) | (minor < 39 ? FuseProtocol.FOPEN_PARALLEL_DIRECT_WRITES : 0));
    }
}
