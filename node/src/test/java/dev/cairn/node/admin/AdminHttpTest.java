package dev.cairn.node.admin;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import java.lang.reflect.Proxy;
import java.net.HttpURLConnection;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Tag("slow")
class AdminHttpTest {
    @Test
    void a_node_that_ends_at_once_still_answers_the_order_to_stop(@TempDir Path dir) throws Exception {
        var state = new StateDirectory(dir);
        var started = new CompletableFuture<AdminHttp>();
        var ending = new Thread(() -> started.join().close());
        var node = (ManagedNode) Proxy.newProxyInstance(getClass().getClassLoader(), new Class<?>[] {ManagedNode.class}, (_, method, _) -> {
            assertThat(method.getName()).isEqualTo("stop");
            ending.start();
            ending.join(Duration.ofMillis(500));
            return Optional.empty();
        });
        started.complete(AdminHttp.start(NodeConfig.Http.DEFAULT, state, node));
        var order = (HttpURLConnection) URI.create("http://" + started.join().address() + "/stop").toURL().openConnection();
        order.setRequestMethod("POST");
        order.setRequestProperty("Authorization", "Bearer " + state.token());
        assertThat(order.getResponseCode()).isEqualTo(200);
        ending.join();
    }
}
