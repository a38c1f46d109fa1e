package dev.cairn.maintenance.scrub;

import dev.cairn.link.LinkRequest;
import dev.cairn.link.LinkService;
import dev.cairn.proto.SweepStep;
import dev.cairn.proto.Swept;
import dev.cairn.util.Threads;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.function.Supplier;

/// The sweeps that this node carries out, for its own scrub and for those of other nodes. They are only a cache: each step says
/// where a forgotten sweep begins again.
public final class Sweeps {
    /// Of the service on a link.
    public static final int SERVICE = 12;
    /// The same for a [BlockChecker]. A node before version 0.10 would read the whole device instead, so it has to refuse.
    public static final int CHECK_SERVICE = 13;
    private static final Duration FORGOTTEN_AFTER = Duration.ofMinutes(10);
    private static final int PART_OF_HEAP = 8;
    /// The first sweeps leave memory for those that begin a moment later.
    private static final int SHARES_MIN = 6;

    private record Key(String node, int device, boolean verifies, int service) {}

    private final ScrubView live;
    private final Map<Key, Sweep> sweeps = new ConcurrentHashMap<>();
    private final Executor threads = Threads.pool("cairn-sweep");

    Sweeps(ScrubView live) {
        this.live = live;
    }

    /// @param mounted empty while the node has no mount
    public static LinkService service(int number, Supplier<Optional<Scrubber>> mounted) {
        return request -> {
            var order = request.message(SweepStep.parser());
            mounted.get().ifPresentOrElse(scrubber -> scrubber.sweeps.serve(number, order, request),
                    () -> request.fail("the node has no mount"));
        };
    }

    private void serve(int service, SweepStep order, LinkRequest request) {
        threads.execute(() -> {
            try {
                request.reply(step(service, order));
            } catch (RuntimeException e) {
                request.fail(e.toString());
            }
        });
    }

    Swept step(int service, SweepStep order) {
        var key = new Key(order.getNode(), order.getDisk().getDevice(), order.getDisk().getVerifyVersion() != 0, service);
        var sweep = sweeps.compute(key, (_, known) -> known != null && known.id == order.getId() ? known : new Sweep(live, order.getId()));
        var result = sweep.step(order, Runtime.getRuntime().maxMemory() / PART_OF_HEAP / Math.max(SHARES_MIN, sweeps.size()));
        if (result.getFinished()) {
            sweeps.remove(key, sweep);
            if (sweeps.isEmpty()) {
                live.files.forget();
            }
        }
        return result;
    }

    void forgetUnused() {
        sweeps.values().removeIf(sweep -> sweep.unusedFor().compareTo(FORGOTTEN_AFTER) > 0);
    }
}
