package dev.cairn.node.member;

import dev.cairn.block.QuorumSlot;
import dev.cairn.link.LinkClient;
import dev.cairn.link.LinkService;
import dev.cairn.link.LinkSettings;
import dev.cairn.proto.PortsProbed;
import dev.cairn.proto.PortsProbed.Port;
import dev.cairn.proto.ProbePorts;
import dev.cairn.util.Poll;
import io.netty.util.NetUtil;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Finds the ports that a firewall has closed, by connecting to them.
public final class PortProbe {
    /// The number of the service on a link; member.proto has its messages.
    public static final int SERVICE = 6;
    private static final Logger LOG = LoggerFactory.getLogger(PortProbe.class);
    /// Outlasts two lost packets, and a slot that restarts its ports.
    private static final Duration OPEN_WITHIN = Duration.ofSeconds(5);
    private static final Duration MEMBER_WITHIN = Duration.ofSeconds(2);
    private static final Duration TRY_AGAIN = Duration.ofMillis(250);
    private static final Executor THREADS = task -> Thread.ofVirtual().name("cairn-probe").start(task);

    private PortProbe() {}

    /// What each member answers to an inviter.
    public static LinkService service(String ownAddress) {
        return request -> {
            var asked = request.message(ProbePorts.parser());
            var ports = ports(new QuorumSlot(0, asked.getAddress(), asked.getPort()));
            THREADS.execute(() -> request.reply(PortsProbed.newBuilder().addAllClosed(closed(ownAddress, ports)).build()));
        };
    }

    /// The inviter's part. A member that does not answer is left out: the new machine may have come to replace it.
    static PortsProbed fromMembers(ProbePorts asked, LinkSettings volume, List<Port> links, List<Port> all) {
        var joining = ports(new QuorumSlot(0, asked.getAddress(), asked.getPort()));
        var others = all.stream().filter(port -> !joining.contains(port)).distinct().toList();
        var open = each(others, port -> Stream.of(port).filter(one -> failure(one, MEMBER_WITHIN).isEmpty()).toList());
        return PortsProbed.newBuilder().addAllOpen(open)
                .addAllClosed(each(open.stream().filter(links::contains).toList(), link -> ask(link, volume, asked))).build();
    }

    private static List<String> ask(Port member, LinkSettings volume, ProbePorts asked) {
        try (var client = LinkClient.start(volume, List.of(InetSocketAddress.createUnresolved(member.getAddress(), member.getPort())))) {
            return client.link().thenCompose(link -> link.ask(SERVICE, asked, PortsProbed.parser())).toCompletableFuture()
                    .orTimeout(3 * OPEN_WITHIN.toSeconds(), TimeUnit.SECONDS).join().getClosedList();
        } catch (CompletionException e) {
            // Version 0.3 lacks the service.
            LOG.info("{} has not tried the ports of {}: {}", member.getAddress(), asked.getAddress(), e.getCause().toString());
            return List.of();
        }
    }

    static Port port(String address, int port) {
        return Port.newBuilder().setAddress(address).setPort(port).build();
    }

    static List<Port> ports(QuorumSlot machine) {
        return machine.ports().stream().map(port -> port(machine.address(), port)).toList();
    }

    /// Says in words which of the ports this machine does not reach.
    static List<String> closed(String ownAddress, List<Port> ports) {
        return each(ports, port -> lastingFailure(port).map(why -> "%s cannot reach port %d of %s (%s)"
                .formatted(shortForm(ownAddress), port.getPort(), shortForm(port.getAddress()), why)).stream().toList());
    }

    private static String shortForm(String address) {
        return NetUtil.toAddressString(InetAddress.ofLiteral(address));
    }

    /// Side by side, because each port behind a firewall takes the whole time.
    private static <T> List<T> each(List<Port> ports, Function<Port, List<T>> probe) {
        var started = ports.stream().map(port -> CompletableFuture.supplyAsync(() -> probe.apply(port), THREADS)).toList();
        return started.stream().flatMap(found -> found.join().stream()).toList();
    }

    private static Optional<String> lastingFailure(Port port) {
        return new Poll(OPEN_WITHIN.minus(TRY_AGAIN), TRY_AGAIN).until(() -> failure(port, OPEN_WITHIN), Optional::isEmpty);
    }

    private static Optional<String> failure(Port port, Duration within) {
        try (var socket = new Socket(Proxy.NO_PROXY)) {
            socket.connect(new InetSocketAddress(InetAddress.ofLiteral(port.getAddress()), port.getPort()), (int) within.toMillis());
            return Optional.empty();
        } catch (IOException e) {
            return Optional.of(e instanceof SocketTimeoutException ? "no answer" : String.valueOf(e.getMessage()));
        }
    }
}
