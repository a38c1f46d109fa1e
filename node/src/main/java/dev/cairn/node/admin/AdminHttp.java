package dev.cairn.node.admin;

import com.google.protobuf.Message;
import com.google.protobuf.MessageOrBuilder;
import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import dev.cairn.block.Formats;
import dev.cairn.maintenance.scrub.Scrubber;
import dev.cairn.node.cluster.MachineRows;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.status.NodeStatus;
import dev.cairn.node.volume.LocalMount;
import dev.cairn.proto.ChangeSecret;
import dev.cairn.proto.ClusterCopies;
import dev.cairn.proto.FilesInUse;
import dev.cairn.proto.NodeReport;
import dev.cairn.proto.OrderReply;
import dev.cairn.proto.RestartReply;
import dev.cairn.quorum.QuorumException;
import dev.cairn.quorum.SlotChange;
import dev.cairn.replication.map.Code;
import dev.cairn.text.Json;
import dev.cairn.text.Redaction;
import dev.cairn.util.Threads;
import java.io.IOException;
import java.net.BindException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// What a node shows to monitoring, and what it takes orders by.
///
///     GET  /          a page that draws the last hour, for people; its scripts are below /page/
///     GET  /metrics   Prometheus' text format
///     GET  /status    [?events=true][&files_in_use=true] everything that the node knows about itself, as JSON (`NodeReport` in admin.proto)
///     GET  /health    the same; 503 instead of 200 while something critical is wrong
///     GET  /ready     the same; 503 instead of 200 until every configured mount serves and the server answers
///     GET  /history   [?since=MILLIS] the samples that the page draws, as JSON
///     POST /mount?dir=DIR, /unmount?dir=DIR[&lazy=true], /sync, /check[?recount=true], /stop[?lazy=true], /resize[?meta=BYTES][&data=BYTES],
///     /scrub?do=start|status|stop[&rate=BYTES][&restart=true],
///     /fence?rid=RID, /fence?slot=NR, /slots?do=add|replace|remove&slot=SLOT, /upgrade, /invite?seconds=N, /disks[?add=PATH],
///     /copies?do=list[&usage=true], /copies?do=set[&data=N|K+M][&metadata=N][&rate=BYTES][&rebuild_after=SECONDS][&force=true],
///     /copies?do=set[&metadata_on=auto|any|NR,...][&reserve=DISKS][&warn_full=PERCENT], /copies?do=remove&device=NR,...[&force=true][&dry_run=true],
///     /copies?do=cancel&device=NR,..., /copies?do=try-set&..., /copies?do=try-replace&device=NR,...&node=NODE&bytes=BYTES[&force=true],
///     /copies?do=try-size[&node=NODE&bytes=BYTES,...][&cancel=NR,...],
///     /copies?do=try-add&path=PATH, /secret[?without=NODE,...][&dry_run=true], /restart[?force=true][&heap=SIZE], /clear-smart, /notify-test,
///     /try-resize?..., /acknowledge, /clients?do=list, /clients?do=add|revoke&name=NAME, /top?interval=MILLIS
///                     only with `Authorization: Bearer` and the token of the state directory, which only its owner can
///                     read; the answer comes when it is done
///
/// Without the token, a report passes through [Redaction], and [HttpGuard] checks the Host of every request but a scrape.
public final class AdminHttp implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(AdminHttp.class);
    private static final String TEXT = "text/plain; version=0.0.4; charset=utf-8";
    private static final Set<String> ORDERS_FOR_THE_SERVER = Set.of("/check", "/resize", "/try-resize", "/fence", "/disks", "/copies",
            "/upgrade", "/clients");
    private static final Set<String> ORDERS_THAT_MAY_END_THE_NODE = Set.of("/stop", "/unmount", "/restart");
    private static final Duration LAST_ANSWER_WITHIN = Duration.ofSeconds(5);
    private static final Duration FAILOVER_WITHIN = Duration.ofSeconds(25);

    /// Returns the answer when it is done.
    private interface Order {
        MessageOrBuilder run(Map<String, String> query) throws IOException;
    }

    private final HttpServer listener;
    private final ManagedNode node;
    private final HttpGuard guard;
    private final ActivityCollector activity;
    /// A node can end faster than it answers the order that has ended it.
    private final Set<CompletableFuture<Void>> lastAnswers = ConcurrentHashMap.newKeySet();

    private AdminHttp(HttpServer listener, ManagedNode node, HttpGuard guard) {
        this.listener = listener;
        this.node = node;
        this.guard = guard;
        activity = new ActivityCollector(node::volume);
    }

    public static AdminHttp start(NodeConfig.Http config, StateDirectory state, ManagedNode node) throws IOException {
        HttpGuard.limitConnections();
        var listener = listen(config, state);
        if (config.port() == 0) state.rememberPort(listener.getAddress().getPort());
        var http = new AdminHttp(listener, node, new HttpGuard(config, listener.getAddress().getAddress(), state.token()));
        listener.setExecutor(Executors.newVirtualThreadPerTaskExecutor());
        listener.createContext("/", http::handle);
        listener.start();
        return http;
    }

    /// With port 0, the port of last time when it is still free, otherwise any.
    private static HttpServer listen(NodeConfig.Http config, StateDirectory state) throws IOException {
        var address = InetAddress.getByName(config.address());
        var remembered = config.port() == 0 ? state.rememberedPort() : Optional.<Integer>empty();
        try {
            if (remembered.isPresent()) return HttpServer.create(new InetSocketAddress(address, remembered.get()), 0);
        } catch (BindException takenMeanwhile) {
            LOG.info("port {} is taken, choosing another one for HTTP", remembered.get());
        }
        try {
            return HttpServer.create(new InetSocketAddress(address, config.port()), 0);
        } catch (BindException e) {
            throw new IOException("cannot listen on " + config.address() + ":" + config.port() + " for HTTP (" + e.getMessage()
                    + "): choose another http.port, or 0 for any free one", e);
        }
    }

    /// host:port, with the address that a client on this machine uses.
    public String address() {
        var bound = listener.getAddress();
        var host = bound.getAddress().isAnyLocalAddress() ? "127.0.0.1" : bound.getAddress().getHostAddress();
        return (host.contains(":") ? "[" + host + "]" : host) + ":" + bound.getPort();
    }

    @Override
    public void close() {
        Threads.await(CompletableFuture.allOf(lastAnswers.toArray(CompletableFuture[]::new)), LAST_ANSWER_WITHIN);
        listener.stop(0);
    }

    private void handle(HttpExchange exchange) throws IOException {
        var sent = new CompletableFuture<Void>();
        if (ORDERS_THAT_MAY_END_THE_NODE.contains(exchange.getRequestURI().getPath())) lastAnswers.add(sent);
        try (exchange) {
            Answer answer;
            try {
                answer = answer(exchange);
            } catch (IOException | QuorumException | IllegalStateException | IllegalArgumentException refused) {
                answer = refusal(409, node.advice().complete(String.valueOf(refused.getMessage())));
            } catch (RuntimeException | Error e) {
                LOG.error("HTTP {} {} failed", exchange.getRequestMethod(), exchange.getRequestURI(), e);
                answer = refusal(500, e.toString());
            }
            var body = answer.body.getBytes(StandardCharsets.UTF_8);
            exchange.getResponseHeaders().set("Content-Type", answer.type);
            if (exchange.getRequestMethod().equals("HEAD")) {
                exchange.getResponseHeaders().set("Content-Length", Integer.toString(body.length));
                exchange.sendResponseHeaders(answer.code, -1);
                return;
            }
            exchange.sendResponseHeaders(answer.code, body.length);
            exchange.getResponseBody().write(body);
        } finally {
            lastAnswers.remove(sent);
            sent.complete(null);
        }
    }

    private record Answer(int code, String type, String body) {}

    private Answer answer(HttpExchange exchange) throws IOException {
        var path = exchange.getRequestURI().getPath();
        var order = order(path);
        // Prometheus may scrape through a proxy or a tunnel of any name, and metrics name no file.
        if (!path.equals("/metrics") && !guard.acceptsHost(exchange.getRequestHeaders()))
            return refusal(421, "this port is for its own machine: ask for localhost or an address, or set http.address");
        // Until its body has been read, the time limit for a request's arrival would also end a long order.
        exchange.getRequestBody().close();
        return switch (exchange.getRequestMethod()) {
            case "GET", "HEAD" -> switch (path) {
                case "/metrics" -> new Answer(200, TEXT, node.meters().scrape());
                case "/status" -> report(exchange, 200, fullStatus(query(exchange)));
                case "/health" -> status(exchange, NodeStatus::healthy);
                case "/ready" -> {
                    node.awaitStart(Duration.ofMillis(Math.min(millis(query(exchange), "within"), HttpGuard.WAIT_MAX.toMillis())));
                    yield status(exchange, NodeStatus::ready);
                }
                case "/history" -> json(200, node.history().since(millis(query(exchange), "since")));
                case "/" -> page(exchange);
                case String script when script.matches("/page/[a-z]+\\.js") -> resource(script, "text/javascript");
                default -> order == null ? refusal(404, "there is no " + path) : refusal(405, "want POST");
            };
            case "POST" -> order == null ? refusal(404, "there is no " + path)
                    : authorized(exchange) ? run(path, order, query(exchange)) : refusal(403, "this request needs the token from the state directory");
            default -> refusal(405, "want GET, HEAD or POST");
        };
    }

    private NodeReport fullStatus(Map<String, String> query) {
        var held = flag(query, "files_in_use") ? activity.filesInUse() : CompletableFuture.completedFuture(Optional.<FilesInUse>empty());
        var report = node.report().toBuilder().addAllEvents(flag(query, "events") ? node.events() : List.of());
        if (report.hasCluster()) {
            var cluster = report.getClusterBuilder().addAllMachines(MachineRows.of(report.getCluster()));
            held.join().ifPresent(cluster::setFilesInUse);
        }
        return report.build();
    }

    /// An order waits for the next server, as a program's call does.
    private Answer run(String path, Order order, Map<String, String> query) throws IOException {
        if (!ReadOnlyOrders.needsNoSecret(path, query) && node.volume().devices().isReader())
            throw new QuorumException("this node has only a read-only key; run the command on a machine of the cluster");
        if (!ReadOnlyOrders.includes(path, query)) requireWritable(query);
        if (ORDERS_FOR_THE_SERVER.contains(path)) node.volume().question().awaitServer(FAILOVER_WITHIN);
        var command = RecordedOrders.of(path, query);
        var answer = order.run(query);
        command.ifPresent(node::record);
        return json(200, answer);
    }

    /// Only the command knows whether it was given a read-only bind mount, and it names that as `read_only_mount`.
    private void requireWritable(Map<String, String> query) {
        var readOnly = Optional.ofNullable(query.get("read_only_mount"))
                .or(() -> node.volume().mounted().filter(LocalMount::isReadOnly).map(mount -> mount.dir().toString()));
        if (readOnly.isPresent()) {
            throw new QuorumException(ReadOnlyOrders.refusal(readOnly.get()));
        }
    }

    /// Null when there is none at this path.
    private Order order(String path) {
        return switch (path) {
            case "/mount" -> query -> {
                node.mount(dir(query));
                return done(Optional.empty());
            };
            case "/unmount" -> query -> done(node.unmount(dir(query), flag(query, "lazy")));
            case "/stop" -> query -> done(node.stop(flag(query, "lazy")));
            case "/restart" -> query -> RestartReply.newBuilder()
                    .setWaitsFor(node.restart(flag(query, "force"), Optional.ofNullable(query.get("heap"))).orElse(""));
            case "/sync" -> _ -> {
                node.volume().sync();
                var lost = node.volume().mounted().flatMap(mount -> mount.losses().takeForSync());
                if (lost.isPresent()) throw new IOException(lost.get());
                return done(Optional.empty());
            };
            case "/check" -> query -> orders().check(flag(query, "recount"));
            case "/resize", "/try-resize" -> query -> orders().resize(bytes(query, "meta"), bytes(query, "data"), path.equals("/try-resize"));
            case "/fence" -> query -> {
                if (query.containsKey("slot")) orders().fenceSlot(Integer.parseInt(query.get("slot")));
                else orders().fenceMount(rid(query));
                return done(Optional.empty());
            };
            case "/secret" -> query -> orders().changeSecret(ChangeSecret.newBuilder().setDryRun(flag(query, "dry_run"))
                    .addAllWithout(Stream.of(query.getOrDefault("without", "").split(",")).filter(id -> !id.isEmpty()).toList()).build());
            case "/invite" -> query -> orders().invite(Duration.ofSeconds(Integer.parseInt(query.getOrDefault("seconds", ""))));
            case "/disks" -> query -> {
                if (query.containsKey("add")) return orders().addDisk(Path.of(query.get("add")));
                orders().awaitDisks();
                return done(Optional.empty());
            };
            case "/clear-smart" -> _ -> {
                node.clearSmart();
                return done(Optional.empty());
            };
            case "/acknowledge" -> _ -> {
                node.acknowledgeCrashes();
                return done(Optional.empty());
            };
            case "/notify-test" -> _ -> {
                node.sendTestNotification();
                return done(Optional.empty());
            };
            case "/top" -> query -> activity.top(Duration.ofMillis(Math.clamp(millis(query, "interval"), 0, HttpGuard.WAIT_MAX.toMillis())));
            case "/copies" -> this::copies;
            case "/clients" -> query -> switch (query.getOrDefault("do", "")) {
                case "list" -> new ClientOrders(node.volume()).list();
                case "add" -> new ClientOrders(node.volume()).add(query.getOrDefault("name", ""));
                case "revoke" -> new ClientOrders(node.volume()).revoke(query.getOrDefault("name", ""));
                default -> throw new IllegalArgumentException("want do=list, add or revoke");
            };
            case "/upgrade" -> query -> orders().upgrade(query.containsKey("format") ? Integer.parseInt(query.get("format"))
                    : Formats.DEFAULT);
            case "/slots" -> query -> orders().change(SlotChange.parse(query.getOrDefault("do", ""), query.getOrDefault("slot", "")));
            case "/scrub" -> query -> switch (query.getOrDefault("do", "")) {
                case "start" -> scrubber().start(bytes(query, "rate").orElse(0), flag(query, "restart"));
                case "status" -> scrubber().status();
                case "stop" -> scrubber().stop();
                default -> throw new IllegalArgumentException("want do=start, status or stop");
            };
            default -> null;
        };
    }

    private ClusterCopies copies(Map<String, String> query) throws IOException {
        var orders = node.copyOrders();
        var action = query.getOrDefault("do", "");
        // A new dry run needs an action of its own: an older node would ignore a flag, and carry the order out.
        return switch (action) {
            case "list" -> orders.list(flag(query, "usage"));
            case "remove" -> orders.remove(devices(query), flag(query, "force"), flag(query, "dry_run"));
            case "cancel" -> orders.cancel(devices(query));
            case "try-add" -> {
                orders().tryDisk(Path.of(query.getOrDefault("path", "")));
                yield orders.list(false);
            }
            case "try-replace" -> orders.tryReplace(devices(query), query.getOrDefault("node", ""), bytes(query, "bytes").orElse(0),
                    flag(query, "force"));
            case "try-size" -> orders.trySize(query.getOrDefault("node", ""), list(query, "bytes", Long::valueOf),
                    list(query, "cancel", Integer::valueOf));
            case "set", "try-set" -> orders.setPolicy(policy -> {
                // A plus that was not escaped arrives as a space.
                Optional.ofNullable(query.get("data")).ifPresent(form -> Code.parse(form.replace(' ', '+')).applyTo(policy));
                Optional.ofNullable(query.get("metadata")).map(Integer::valueOf).ifPresent(policy::setMetadataCopies);
                Optional.ofNullable(query.get("rebuild_after")).map(Integer::valueOf).ifPresent(policy::setRebuildAfterSeconds);
                Optional.ofNullable(query.get("reserve")).map(Integer::valueOf)
                        .ifPresent(disks -> policy.setReservedDisks(disks).setReserveDeclined(disks == 0));
                Optional.ofNullable(query.get("scrub_days")).map(Integer::valueOf).ifPresent(policy::setScrubEveryDays);
                Optional.ofNullable(query.get("warn_full")).map(CopyOrders::percent).ifPresent(policy::setWarnFullPercent);
                bytes(query, "rate").ifPresent(policy::setRepairBytesPerSecond);
                Optional.ofNullable(query.get("priority")).map(CopyOrders::isRepairFirst).ifPresent(policy::setRepairFirst);
                Optional.ofNullable(query.get("metadata_on")).ifPresent(where -> CopyOrders.placeMetadata(policy, where));
                return policy;
            }, flag(query, "force"), action.equals("try-set"));
            default -> throw new IllegalArgumentException("want do=list, set, remove, cancel, try-add, try-set, try-size or try-replace");
        };
    }

    private static List<Integer> devices(Map<String, String> query) {
        return Stream.of(query.getOrDefault("device", "").split(",")).map(Integer::valueOf).toList();
    }

    private static <T> List<T> list(Map<String, String> query, String name, Function<String, T> parse) {
        return Stream.of(query.getOrDefault(name, "").split(",")).filter(word -> !word.isEmpty()).map(parse).toList();
    }

    private VolumeOrders orders() {
        return VolumeOrders.of(node.volume());
    }

    private Scrubber scrubber() {
        return node.volume().mounted().orElseThrow(() -> new IllegalStateException("a scrub needs a mount, and this node has none")).scrubber;
    }

    private static OrderReply.Builder done(Optional<String> lost) {
        return OrderReply.newBuilder().setLost(lost.orElse(""));
    }

    private static boolean flag(Map<String, String> query, String name) {
        return Boolean.parseBoolean(query.get(name));
    }

    private static Answer refusal(int code, String why) {
        return json(code, OrderReply.newBuilder().setRefused(why));
    }

    private Answer status(HttpExchange exchange, Predicate<NodeStatus> well) {
        var status = node.status();
        return report(exchange, well.test(status) ? 200 : 503, status.report());
    }

    /// Every answer that needs no token and has more than numbers goes through here.
    private Answer report(HttpExchange exchange, int code, Message report) {
        return json(code, authorized(exchange) ? report : Redaction.of(report));
    }

    private static Answer json(int code, MessageOrBuilder message) {
        return new Answer(code, "application/json", Json.pretty(message) + "\n");
    }

    private static OptionalLong bytes(Map<String, String> query, String name) {
        var text = query.get(name);
        if (text == null) return OptionalLong.empty();
        try {
            long bytes = Long.parseLong(text);
            if (bytes >= 0) return OptionalLong.of(bytes);
        } catch (NumberFormatException e) {
            // said below
        }
        throw new IllegalArgumentException(name + "=" + text + ": want a number of bytes");
    }

    private static long rid(Map<String, String> query) {
        try {
            return Long.parseUnsignedLong(query.getOrDefault("rid", ""), 16);
        } catch (NumberFormatException e) {
            throw new IllegalArgumentException("want rid=, as 'cairn status' shows it", e);
        }
    }

    private static Path dir(Map<String, String> query) {
        var dir = query.get("dir");
        if (dir == null || !dir.startsWith("/")) throw new IllegalArgumentException("want dir=, an absolute path");
        return Path.of(dir);
    }

    private boolean authorized(HttpExchange exchange) {
        return guard.hasToken(exchange.getRequestHeaders());
    }

    private static long millis(Map<String, String> query, String name) {
        try {
            return Long.parseLong(query.getOrDefault(name, "0"));
        } catch (NumberFormatException e) {
            throw new IllegalArgumentException("want " + name + "=, in milliseconds", e);
        }
    }

    // It may load nothing from anywhere else: what a node says is nobody else's business.
    private static Answer page(HttpExchange exchange) throws IOException {
        exchange.getResponseHeaders().set("Content-Security-Policy",
                "default-src 'none'; style-src 'unsafe-inline'; script-src 'self' 'unsafe-inline'; connect-src 'self'; img-src data:");
        return resource("/page.html", "text/html");
    }

    private static Answer resource(String path, String type) throws IOException {
        try (var file = AdminHttp.class.getResourceAsStream("/dev/cairn/node" + path)) {
            return file == null ? refusal(404, "there is no " + path)
                    : new Answer(200, type + "; charset=utf-8", new String(file.readAllBytes(), StandardCharsets.UTF_8));
        }
    }

    private static Map<String, String> query(HttpExchange exchange) {
        var query = new HashMap<String, String>();
        var text = exchange.getRequestURI().getRawQuery();
        if (text == null) return query;
        for (var pair : text.split("&")) {
            int equals = pair.indexOf('=');
            if (equals > 0) query.put(pair.substring(0, equals), URLDecoder.decode(pair.substring(equals + 1), StandardCharsets.UTF_8));
        }
        return query;
    }
}
