package dev.cairn.link;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/// Stands between a client and a server on this machine, and cuts their connections.
final class CuttingProxy implements AutoCloseable {
    private final ServerSocket listening;
    private final Set<Socket> sockets = ConcurrentHashMap.newKeySet();
    private volatile int target;

    CuttingProxy(int target) throws IOException {
        this.target = target;
        listening = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
        Thread.ofVirtual().start(this::accept);
    }

    InetSocketAddress address() {
        return new InetSocketAddress(InetAddress.getLoopbackAddress(), listening.getLocalPort());
    }

    /// New connections go there from now on.
    void aim(int port) {
        target = port;
    }

    void cut() {
        for (var socket : sockets) close(socket);
    }

    /// As a firewall does it.
    void reset() throws IOException {
        for (var socket : sockets) socket.setSoLinger(true, 0);
        cut();
    }

    private void accept() {
        while (!listening.isClosed()) {
            try {
                var from = listening.accept();
                sockets.add(from);
                var to = new Socket(InetAddress.getLoopbackAddress(), target);
                sockets.add(to);
                Thread.ofVirtual().start(() -> pump(from, to));
                Thread.ofVirtual().start(() -> pump(to, from));
            } catch (IOException e) {
                // Nobody listens there just now: the client finds its connection closed.
                cut();
            }
        }
    }

    private void pump(Socket from, Socket to) {
        try {
            from.getInputStream().transferTo(to.getOutputStream());
        } catch (IOException e) {
            // Cut.
        }
        close(from);
        close(to);
    }

    private void close(Socket socket) {
        try {
            socket.close();
        } catch (IOException e) {
            throw new AssertionError(e);
        }
        sockets.remove(socket);
    }

    @Override
    public void close() throws IOException {
        listening.close();
        cut();
    }
}
