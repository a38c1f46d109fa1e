package dev.cairn.quorum.journal;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicLong;

/// Forwards one port of the loopback to another at a limited rate, and breaks one connection on the way.
final class SlowLink implements AutoCloseable {
    private final ServerSocket listener;
    private final long bytesPerSecond;
    private final AtomicLong bytesUntilBreak;

    SlowLink(int fromPort, int toPort, long bytesPerSecond, long breaksAtByte) throws IOException {
        listener = new ServerSocket(fromPort, 0, InetAddress.getLoopbackAddress());
        this.bytesPerSecond = bytesPerSecond;
        bytesUntilBreak = new AtomicLong(breaksAtByte);
        Thread.startVirtualThread(() -> accept(toPort));
    }

    boolean hasBroken() {
        return bytesUntilBreak.get() <= 0;
    }

    private void accept(int toPort) {
        try {
            while (!listener.isClosed()) {
                var near = listener.accept();
                var far = new Socket(InetAddress.getLoopbackAddress(), toPort);
                Thread.startVirtualThread(() -> forward(near, far));
                Thread.startVirtualThread(() -> forward(far, near));
            }
        } catch (IOException _) {
            // The link or its far end has been closed.
        }
    }

    private void forward(Socket from, Socket to) {
        try (from; to) {
            to.setTcpNoDelay(true);
            var buffer = new byte[64 << 10];
            for (int bytes = from.getInputStream().read(buffer); bytes > 0; bytes = from.getInputStream().read(buffer)) {
                long leftBytes = bytesUntilBreak.getAndAdd(-bytes);
                if (leftBytes > 0 && leftBytes <= bytes) {
                    return;
                }
                Thread.sleep(Duration.ofSeconds(bytes).dividedBy(bytesPerSecond));
                to.getOutputStream().write(buffer, 0, bytes);
            }
        } catch (IOException | InterruptedException _) {
            // Closing both sockets tells the other side.
        }
    }

    @Override
    public void close() throws IOException {
        listener.close();
    }
}
