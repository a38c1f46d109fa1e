package dev.cairn.linux;

import static dev.cairn.linux.Binding.call;
import static dev.cairn.linux.Binding.run;
import static dev.cairn.linux.Binding.variadic;
import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_BYTE;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;
import static java.lang.foreign.ValueLayout.JAVA_SHORT;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/// What a daemon tells the kernel and its service manager about itself. Each call answers 0 or the negated errno. A process
/// makes them once or twice, so they are bound on use.
public final class ServiceCalls {
    private static final int PR_SET_IO_FLUSHER = 57, PR_GET_IO_FLUSHER = 58;
    private static final String RESTARTED = "cairn.restarted";
    private static final short AF_UNIX = 1;
    private static final int SOCK_DGRAM = 2;
    private static final int MSG_DONTWAIT = 0x40;
    private static final int SUN_PATH_AT = 2;

    private ServiceCalls() {}

    /// Marks this thread, and the threads and processes that it starts, as part of a file system's write path: when memory is short, the
    /// kernel does not make them wait for pages that only they can write. Needs Linux 5.6 and CAP_SYS_RESOURCE.
    public static int becomeIoFlusher() {
        return prctl(PR_SET_IO_FLUSHER, 1);
    }

    /// Marks all threads of this JVM, if that is permitted. The collector's threads run before `main`, every other thread waits for them
    /// in a pause, and only a thread itself can set its mark. So the JVM starts again in this process, unless it has inherited the mark.
    /// Call it before anything else is done.
    public static void markAllThreadsAsIoFlushers() throws IOException {
        if (!Boolean.getBoolean(RESTARTED) && prctl(PR_GET_IO_FLUSHER, 0) == 0 && becomeIoFlusher() == 0) {
            restart();
        }
    }

    /// Replaces this JVM by one with the same arguments. It returns only by an exception.
    private static void restart() throws IOException {
        // ISO-8859-1 keeps the bytes as they are.
        var line = Files.readString(Path.of("/proc/self/cmdline"), StandardCharsets.ISO_8859_1);
        var words = new ArrayList<>(List.of(line.substring(0, line.length() - 1).split("\0", -1)));
        words.add(1, "-D" + RESTARTED + "=true");
        var program = Files.readSymbolicLink(Path.of("/proc/self/exe")).toString();
        var execv = call("execv", JAVA_INT, ADDRESS, ADDRESS);
        Binding.runOrThrow("execv " + program, (errno, arena) -> {
            var arguments = arena.allocate(ADDRESS, words.size() + 1L);
            for (int i = 0; i < words.size(); i++) {
                arguments.setAtIndex(ADDRESS, i, arena.allocateFrom(words.get(i), StandardCharsets.ISO_8859_1));
            }
            return (int) execv.invokeExact(errno, arena.allocateFrom(program), arguments);
        });
    }

    private static int prctl(int option, long value) {
        var prctl = variadic("prctl", 1, JAVA_INT, JAVA_INT, JAVA_LONG, JAVA_LONG, JAVA_LONG, JAVA_LONG);
        return run("prctl", (errno, _) -> (int) prctl.invokeExact(errno, option, value, 0L, 0L, 0L));
    }

    /// Sends one datagram to a Unix socket, which java.nio cannot do. Never waits: EAGAIN says that the receiver's queue is full.
    ///
    /// @param socketName a path, or `@` and a name in the abstract namespace
    public static int sendDatagram(String socketName, String text) {
        var socket = call("socket", JAVA_INT, JAVA_INT, JAVA_INT, JAVA_INT);
        var sendto = call("sendto", JAVA_LONG, JAVA_INT, ADDRESS, JAVA_LONG, JAVA_INT, ADDRESS, JAVA_INT);
        byte[] name = socketName.replaceFirst("^@", "\0").getBytes(StandardCharsets.UTF_8);
        int fd = run("socket", (errno, _) -> (int) socket.invokeExact(errno, (int) AF_UNIX, SOCK_DGRAM | Libc.O_CLOEXEC, 0));
        if (fd < 0) {
            return fd;
        }
        try {
            int sent = run("sendto", (errno, arena) -> {
                int addressBytes = SUN_PATH_AT + name.length;
                var address = arena.allocate(addressBytes, Short.BYTES);
                address.set(JAVA_SHORT, 0, AF_UNIX);
                MemorySegment.copy(name, 0, address, JAVA_BYTE, SUN_PATH_AT, name.length);
                var message = arena.allocateFrom(JAVA_BYTE, text.getBytes(StandardCharsets.UTF_8));
                return (long) sendto.invokeExact(errno, fd, message, message.byteSize(), MSG_DONTWAIT, address, addressBytes);
            });
            return Math.min(sent, 0);
        } finally {
            Libc.close(fd);
        }
    }
}
