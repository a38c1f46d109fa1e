package dev.cairn.fuse.calls;

import dev.cairn.fuse.wire.RequestBuffer;
import dev.cairn.linux.Capability;
import dev.cairn.linux.Libc;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.Path;

/// What the caller of a request may do beyond what modes allow.
///
/// FUSE tells a uid and a thread, but no capabilities, and uid 0 alone proves nothing: a container has it too. So the node asks the
/// kernel about the thread. That thread waits for the reply, so its credentials cannot change meanwhile.
public final class Privileges {
    private static final Path PROC = Path.of("/proc");
    private static final Path OWN = PROC.resolve("self");
    /// Null until it has been read. A process with several threads cannot change its user namespace.
    private static volatile Path ownNamespace;

    private Privileges() {}

    /// Whether the caller is root of the node's machine, and not only of a container.
    public static boolean isRoot(RequestBuffer request) {
        return isRootWith(request, Capability.SYS_ADMIN);
    }

    /// Whether the caller is root, or the ordinary user who runs the node. Root of that user's containers has the same uid.
    public static boolean isOperator(RequestBuffer request) {
        return request.uid() == 0 ? isRoot(request) : request.uid() == Libc.effectiveUid() && sharesUserNamespace(request.pid());
    }

    static boolean isRootWith(RequestBuffer request, Capability capability) {
        return request.uid() == 0 && capability.isEffectiveFor(request.pid()) && sharesUserNamespace(request.pid());
    }

    /// For what concerns only the request's own file. A thread outside the node's pid namespace has no number here, and is usually
    /// the host's root, whose backups must not lose attributes silently.
    static boolean mayBeRootWith(RequestBuffer request, Capability capability) {
        return request.pid() == 0 ? request.uid() == 0 : isRootWith(request, capability);
    }

    /// Any process can have all capabilities in a user namespace that it makes for itself.
    private static boolean sharesUserNamespace(int pid) {
        var caller = PROC.resolve(Integer.toString(pid));
        try {
            if (pid <= 0 || (ownNamespace == null && !readOwnNamespace())) {
                return false;
            }
            try {
                return Files.readSymbolicLink(caller.resolve("ns/user")).equals(ownNamespace);
            } catch (AccessDeniedException _) {
                // An ordinary user's node may not look at root's threads. Only a caller with CAP_SETUID can copy the node's whole map
                // into another namespace, and that caller could also become the node's user.
                return Libc.effectiveUid() != 0
                        && Files.readString(caller.resolve("uid_map")).equals(Files.readString(OWN.resolve("uid_map")));
            }
        } catch (IOException _) {
            // The thread has ended, or the kernel has no user namespaces.
            return Files.isDirectory(OWN.resolve("ns")) && Files.notExists(OWN.resolve("ns/user"));
        }
    }

    /// Returns false if /proc is that of another pid namespace, which has other threads under the callers' numbers.
    private static boolean readOwnNamespace() throws IOException {
        if (!Files.readSymbolicLink(OWN).toString().equals(Long.toString(ProcessHandle.current().pid()))) {
            return false;
        }
        ownNamespace = Files.readSymbolicLink(OWN.resolve("ns/user"));
        return true;
    }
}
