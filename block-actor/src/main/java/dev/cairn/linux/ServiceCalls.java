package dev.cairn.linux;

import static dev.cairn.linux.Binding.call;
import static dev.cairn.linux.Binding.run;
import static dev.cairn.linux.Binding.variadic;
import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_BYTE;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;
import static java.lang.foreign.ValueLayout.JAVA_SHORT;

import java.lang.foreign.MemorySegment;
import java.nio.charset.StandardCharsets;

/// What a daemon tells the kernel and its service manager about itself. Each call answers 0 or the negated errno. A process
/// makes them once or twice, so they are bound on use.
public final class ServiceCalls {
    private static final int PR_SET_IO_FLUSHER = 57;
    private static final short AF_UNIX = 1;
    private static final int SOCK_DGRAM = 2;
    private static final int MSG_DONTWAIT = 0x40;
    private static final int SUN_PATH_AT = 2;

    private ServiceCalls() {}

    /// Marks this thread, and the threads that it starts, as part of a file system's write path: when memory is short, the
    /// kernel does not make them wait for pages that only they can write. Needs Linux 5.6 and CAP_SYS_RESOURCE.
    public static int becomeIoFlusher() {
        var prctl = variadic("prctl", 1, JAVA_INT, JAVA_INT, JAVA_LONG, JAVA_LONG, JAVA_LONG, JAVA_LONG);
        return run("prctl", (errno, _) -> (int) prctl.invokeExact(errno, PR_SET_IO_FLUSHER, 1L, 0L, 0L, 0L));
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
