package dev.cairn.link;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/// Stands between a client and a server on this machine, and cuts or slows their connections.
final class CuttingProxy implements AutoCloseable {
    static final int PIECE_BYTES = 16 << 10;

    private final ServerSocket listening;
    private final Set<Socket> sockets = ConcurrentHashMap.newKeySet();
    private volatile int target;
    private volatile Duration gap = Duration.ZERO;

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

    /// From now on, each piece that a client sends takes this long. Replies stay fast.
    void slow(Duration eachPiece) {
        gap = eachPiece;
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
                Thread.ofVirtual().start(() -> pump(from, to, true));
                Thread.ofVirtual().start(() -> pump(to, from, false));
            } catch (IOException e) {
                // Nobody listens there just now: the client finds its connection closed.
                cut();
            }
        }
    }

    private void pump(Socket from, Socket to, boolean fromClient) {
        var piece = new byte[PIECE_BYTES];
        try {
            for (int bytes; (bytes = from.getInputStream().read(piece)) >= 0; ) {
                if (fromClient && gap.isPositive()) Thread.sleep(gap);
                to.getOutputStream().write(piece, 0, bytes);
            }
        } catch (IOException | InterruptedException e) {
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
