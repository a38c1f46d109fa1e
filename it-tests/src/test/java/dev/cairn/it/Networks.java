package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/// A network namespace for each machine, joined by a switch. They have no names: each lives as long as a process that ends with this JVM.
final class Networks implements AutoCloseable {
    private static final Duration LIMIT = Duration.ofMinutes(2);

    /// One for each machine, then the switch.
    private final List<Process> holders = new ArrayList<>();

    /// Whether this user and this kernel can make them.
    static boolean arePossible() {
        return TestVolume.shell("unshare --net sh -ec 'ip link add type bridge; ip link add type veth'").code() == 0;
    }

    static String address(int machine) {
        return "10.77.0." + (machine + 1);
    }

    void create(int machines) throws IOException {
        while (holders.size() <= machines) {
            var holder = new ProcessBuilder("unshare", "--net", "sh", "-c", "echo; exec cat")
                    .redirectError(ProcessBuilder.Redirect.DISCARD).start();
            holders.add(holder);
            // Until it speaks it may still be in this machine's own network.
            Scratch.await(LIMIT, "a network", () -> holder.getInputStream().available() > 0);
        }
        run(machines, "ip link add name switch type bridge; ip link set switch up");
        for (int machine = 0; machine < machines; machine++) {
            run(machines, "ip link add port%1$d type veth peer name eth netns %2$d; ip link set port%1$d master switch up"
                    .formatted(machine, holders.get(machine).pid()));
            run(machine, "ip link set lo up; ip addr add %s/24 dev eth; ip link set eth up".formatted(address(machine)));
        }
    }

    /// The option of nsenter(1) for this machine.
    String option(int machine) {
        assertThat(holders.get(machine).isAlive()).as("network %d exists", machine).isTrue();
        return "--net=/proc/%d/ns/net".formatted(holders.get(machine).pid());
    }

    void run(int machine, String script) {
        TestVolume.run(LIMIT, Map.of(), "nsenter", option(machine), "sh", "-ec", script).orFail();
    }

    void plugCable(int machine, boolean isPlugged) {
        run(holders.size() - 1, "ip link set port%d %s".formatted(machine, isPlugged ? "master switch" : "nomaster"));
    }

    /// Isolated machines lose what they send to each other, and still reach all others.
    void isolate(int machine, boolean isolated) {
        run(holders.size() - 1, "ip link set port%d type bridge_slave isolated %s".formatted(machine, isolated ? "on" : "off"));
    }

    @Override
    public void close() {
        holders.forEach(Process::destroyForcibly);
    }
}
