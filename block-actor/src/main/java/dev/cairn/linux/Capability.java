package dev.cairn.linux;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;

import java.io.IOException;
import java.lang.invoke.MethodHandle;
import java.nio.file.Files;
import java.nio.file.Path;

/// The capabilities that Cairn asks about, with their numbers from `linux/capability.h`.
public enum Capability {
    FOWNER(3), FSETID(4), SYS_ADMIN(21);

    private static final int VERSION_3 = 0x20080522;
    /// Two structs of three words. The first word has the effective capabilities 0 to 31.
    private static final int DATA_WORDS = 6;
    /// The kernel gives it a fixed number, PROC_USER_INIT_INO.
    private static final String FIRST_USER_NAMESPACE = "user:[4026531837]";
    private static final MethodHandle CAPGET = Binding.call("capget", JAVA_INT, ADDRESS, ADDRESS);

    private final int number;

    Capability(int number) {
        this.number = number;
    }

    /// Whether this process has it in the machine's first user namespace, which alone counts for file systems that the host has mounted.
    public boolean isEffectiveOnHost() throws IOException {
        var namespace = Path.of("/proc/self/ns/user");
        return isEffectiveFor((int) ProcessHandle.current().pid())
                && (!Files.isSymbolicLink(namespace) || Files.readSymbolicLink(namespace).toString().equals(FIRST_USER_NAMESPACE));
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
