package dev.cairn.node.admin;

import dev.cairn.node.config.Advice;
import dev.cairn.node.status.HistoryRecorder;
import dev.cairn.node.status.NodeStatus;
import dev.cairn.node.volume.LocalVolume;
import dev.cairn.proto.ClusterEvent;
import dev.cairn.proto.CommandRecord;
import dev.cairn.proto.NodeReport;
import io.micrometer.prometheusmetrics.PrometheusMeterRegistry;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.NullMarked;

/// What [AdminHttp] needs of its node. `Node` implements and describes these methods.
@NullMarked
public interface ManagedNode {
    void mount(Path dir) throws IOException;

    Optional<String> unmount(Path dir, boolean lazy) throws IOException;

    Optional<String> stop(boolean lazy) throws IOException;

    Optional<String> restart(boolean force, Optional<String> heap) throws IOException;

    void acknowledgeCrashes() throws IOException;

    void clearSmart() throws IOException;

    void sendTestNotification() throws IOException;

    LocalVolume volume();

    NodeStatus status();

    void awaitStart(Duration within);

    NodeReport report();

    List<ClusterEvent> events();

    void record(CommandRecord command);

    CopyOrders copyOrders();

    Advice advice();

    PrometheusMeterRegistry meters();

    HistoryRecorder history();
}
