package dev.cairn.linux;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_BYTE;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.SymbolLookup;
import java.lang.invoke.MethodHandle;
import java.util.Optional;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// OpenSSL's SHA-256, which comes with ssh. The JDK's uses the CPU's instructions only under the optimising compiler, and that
/// compiler costs a pull of small files a third of its time.
@NullMarked
@SuppressWarnings("restricted")
public final class Libcrypto {
    private static final int DIGEST_BYTES = 32;
    private static final @Nullable MethodHandle SHA256 =
            bind("libcrypto.so.3").or(() -> bind("libcrypto.so.4")).or(() -> bind("libcrypto.so.1.1")).orElse(null);

    private Libcrypto() {}

    private static Optional<MethodHandle> bind(String library) {
        try {
            return SymbolLookup.libraryLookup(library, Arena.global()).find("SHA256").map(function ->
                    Linker.nativeLinker().downcallHandle(function, FunctionDescriptor.of(ADDRESS, ADDRESS, JAVA_LONG, ADDRESS)));
        } catch (IllegalArgumentException _) {
            return Optional.empty();    // this version is not installed
        }
    }

    /// The result is empty if the library is missing or refuses, and for bytes on the heap.
    public static Optional<byte[]> sha256(MemorySegment bytes) {
        if (SHA256 == null || !bytes.isNative()) {
            return Optional.empty();
        }
        try (var arena = Arena.ofConfined()) {
            var digest = arena.allocate(DIGEST_BYTES);
            var returned = (MemorySegment) SHA256.invokeExact(bytes, bytes.byteSize(), digest);
            return returned.address() == 0 ? Optional.empty() : Optional.of(digest.toArray(JAVA_BYTE));
        } catch (Throwable t) {
            throw Binding.broken("SHA256", t);
        }
    }
}
