package dev.cairn.linux;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;

import java.lang.invoke.MethodHandle;

/// The capabilities that Cairn asks about, with their numbers from `linux/capability.h`.
public enum Capability {
    FOWNER(3), FSETID(4), SYS_ADMIN(21);

    private static final int VERSION_3 = 0x20080522;
    /// Two structs of three words. The first word has the effective capabilities 0 to 31.
    private static final int DATA_WORDS = 6;
    private static final MethodHandle CAPGET = Binding.call("capget", JAVA_INT, ADDRESS, ADDRESS);

    private final int number;

    Capability(int number) {
        this.number = number;
    }

    /// Whether the thread has it in the thread's own user namespace. False when there is no such thread.
    public boolean isEffectiveFor(int threadId) {
        // To the kernel, 0 would mean the calling thread.
        return threadId > 0 && 1 == Binding.run("capget", (errno, arena) -> {
            var sets = arena.allocate(JAVA_INT, DATA_WORDS);
            int answer = (int) CAPGET.invokeExact(errno, arena.allocateFrom(JAVA_INT, VERSION_3, threadId), sets);
            return answer < 0 ? answer : (sets.get(JAVA_INT, 0) >>> number) & 1;
        });
    }
}
