package dev.cairn.maintenance.compaction;

import dev.cairn.block.DeviceException;
import dev.cairn.maintenance.scrub.ScrubView;
import dev.cairn.transaction.client.MountClient;
import dev.cairn.util.Threads;
import dev.cairn.util.Worker;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.MeterRegistry;
import java.time.Duration;
import java.util.concurrent.ExecutorService;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Runs the [Compactor] of one mount. It never rests, because each disk throttles its reads.
@NullMarked
public final class Compaction implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(Compaction.class);
    private static final Duration RETRY_AFTER = Duration.ofMillis(250);
    /// A new round wakes the worker. Only a look shows that the mount has become read-only, or has registered anew.
    private static final Duration LOOK_EVERY = Duration.ofSeconds(5);
    private static final Duration ENDS_WITHIN = Duration.ofSeconds(5);

    private final ExecutorService movers = Threads.pool("cairn-compaction-move", Compactor.FILES_AT_ONCE);
    private final Worker worker = new Worker("compaction", RETRY_AFTER, this::compact).endingWith(movers::shutdown);
    private final ScrubView mount;
    private final Compactor compactor;

    private Compaction(ScrubView mount, Counter moved) {
        this.mount = mount;
        compactor = new Compactor(mount, movers, bytes -> moved.increment((double) bytes));
    }

    public static Compaction start(MountClient client, BooleanSupplier readOnly, MeterRegistry meters) {
        var compaction = new Compaction(new ScrubView(client, readOnly),
                Counter.builder("cairn.compaction.moved.bytes").description("File data that compaction has moved").register(meters));
        compaction.worker.start();
        return compaction;
    }

    private void compact() throws DeviceException {
        mount.chunks().compaction.onNewRound(worker::wake);
        boolean hasWork = true;
        while (hasWork && !worker.isClosed()) {
            hasWork = compactor.step();
        }
        worker.sleepAfterStep(LOOK_EVERY);
    }

    @Override
    public void close() {
        worker.close();
        mount.close();
        if (!worker.close(ENDS_WITHIN)) {
            LOG.warn("compaction still waits for a device or the server; unmounting anyway");
        }
    }
}
