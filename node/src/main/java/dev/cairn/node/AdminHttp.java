package dev.cairn.node;

import com.google.protobuf.MessageOrBuilder;
import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import dev.cairn.node.scrub.Scrubber;
import dev.cairn.proto.CheckReport;
import dev.cairn.proto.FormatRaised;
import dev.cairn.proto.HistoryReport;
import dev.cairn.proto.NodeReport;
import dev.cairn.proto.OrderReply;
import dev.cairn.proto.Resized;
import dev.cairn.proto.SlotsChanged;
import dev.cairn.quorum.SlotChange;
import java.io.IOException;
import java.net.BindException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.Executors;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// What a node shows to monitoring, and what it takes orders by.
///
///     GET  /          a page that draws the last hour, for people
///     GET  /metrics   Prometheus' text format
///     GET  /status    everything that the node knows about itself, as JSON (`NodeReport` in admin.proto)
///     GET  /health    the same; 503 instead of 200 while something critical is wrong
///     GET  /ready     the same; 503 instead of 200 until every configured mount serves and the server answers
///     GET  /history   [?since=MILLIS] the samples that the page draws, as JSON
///     POST /mount?dir=DIR, /unmount?dir=DIR[&lazy=true], /sync, /check[?recount=true], /stop[?lazy=true], /resize[?meta=BYTES][&data=BYTES],
///     /scrub?do=start|status|stop[&rate=BYTES][&restart=true],
///     /fence?rid=RID, /slots?do=add|replace|remove&slot=SLOT, /upgrade
///                     only with `Authorization: Bearer` and the token of the state directory, which only its owner can
///                     read; the answer comes when it is done
final class AdminHttp implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(AdminHttp.class);
    private static final String TEXT = "text/plain; version=0.0.4; charset=utf-8";

    /// What the node can do for a request. Refusals are IllegalStateExceptions whose message is for the caller.
    interface Control {
        NodeStatus status();

        /// Returns when the node has started, or the time is over.
        void awaitStart(Duration within);

        /// The same, and what slots and server say of the whole volume, which may take a second.
        NodeReport report();

        String metrics();

        HistoryReport history(long sinceMillis);

        void mount(Path dir);

        /// What has become of changes that could not be committed, if there were any.
        Optional<String> unmount(Path dir, boolean lazy);

        void sync();

        /// Commits, and walks the volume as of then: see [CheckedVolume].
        CheckReport check(boolean recount);

        Scrubber scrubber();

        /// See [Volume#resize].
        Resized resize(OptionalLong metadataBytes, OptionalLong dataBytes);

        /// See [Volume#fence].
        void fence(long rid);

        /// See [Volume#upgrade].
        FormatRaised upgrade();

        /// See [Volume#change].
        SlotsChanged change(SlotChange change);

        /// Unmounts and commits everything, then returns; the process ends afterwards.
        Optional<String> stop(boolean lazy);
    }

    private final HttpServer server;
    private final Control control;
    private final byte[] authorization;

    private AdminHttp(HttpServer server, Control control, String token) {
        this.server = server;
        this.control = control;
        authorization = ("Bearer " + token).getBytes(StandardCharsets.UTF_8);
    }

    /// With port 0, the port of last time when it is still free, otherwise any.
    static AdminHttp start(NodeConfig.Http config, StateDirectory state, Control control) throws IOException {
        var address = InetAddress.getByName(config.address());
        HttpServer server = null;
        var remembered = config.port() == 0 ? state.rememberedPort() : java.util.Optional.<Integer>empty();
        if (remembered.isPresent()) {
            try {
                server = HttpServer.create(new InetSocketAddress(address, remembered.get()), 0);
            } catch (BindException takenMeanwhile) {
                LOG.info("port {} is taken, choosing another one for HTTP", remembered.get());
            }
        }
        if (server == null) {
            try {
                server = HttpServer.create(new InetSocketAddress(address, config.port()), 0);
            } catch (BindException e) {
                throw new IOException("cannot listen on " + config.address() + ":" + config.port() + " for HTTP (" + e.getMessage()
                        + "): choose another http.port, or 0 for any free one", e);
            }
        }
        if (config.port() == 0) state.rememberPort(server.getAddress().getPort());
        var http = new AdminHttp(server, control, state.token());
        server.setExecutor(Executors.newVirtualThreadPerTaskExecutor());
        server.createContext("/", http::handle);
        server.start();
        return http;
    }

    /// host:port, with the address that a client on this machine uses.
    String address() {
        var bound = server.getAddress();
        var host = bound.getAddress().isAnyLocalAddress() ? "127.0.0.1" : bound.getAddress().getHostAddress();
        return (host.contains(":") ? "[" + host + "]" : host) + ":" + bound.getPort();
    }

    @Override
    public void close() {
        server.stop(0);
    }

    private void handle(HttpExchange exchange) throws IOException {
        try (exchange) {
            Answer answer;
            try {
                answer = answer(exchange);
            } catch (IllegalStateException | IllegalArgumentException refused) {
                answer = refusal(409, refused.getMessage());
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
        }
    }

    private record Answer(int code, String type, String body) {}

    private Answer answer(HttpExchange exchange) {
        var path = exchange.getRequestURI().getPath();
        return switch (exchange.getRequestMethod()) {
            case "GET", "HEAD" -> switch (path) {
                case "/metrics" -> new Answer(200, TEXT, control.metrics());
                case "/status" -> json(200, control.report());
                case "/health" -> status(NodeStatus::healthy);
                case "/ready" -> {
                    control.awaitStart(Duration.ofMillis(millis(query(exchange), "within")));
                    yield status(NodeStatus::ready);
                }
                case "/mount", "/unmount", "/sync", "/check", "/scrub", "/stop", "/resize", "/fence", "/slots", "/upgrade" -> refusal(405, "want POST");
                case "/history" -> json(200, control.history(millis(query(exchange), "since")));
                case "/" -> page(exchange);
                default -> refusal(404, "there is no " + path);
            };
            case "POST" -> switch (path) {
                case "/mount", "/unmount", "/sync", "/check", "/scrub", "/stop", "/resize", "/fence", "/slots", "/upgrade" -> authorized(exchange) ? order(path, query(exchange))
                        : refusal(403, "this request needs the token from the state directory");
                default -> refusal(404, "there is no " + path);
            };
            default -> refusal(405, "want GET, HEAD or POST");
        };
    }

    private Answer order(String path, Map<String, String> query) {
        boolean lazy = Boolean.parseBoolean(query.get("lazy"));
        return switch (path) {
            case "/mount" -> {
                control.mount(dir(query));
                yield done(Optional.empty());
            }
            case "/sync" -> {
                control.sync();
                yield done(Optional.empty());
            }
            case "/unmount" -> done(control.unmount(dir(query), lazy));
            case "/check" -> json(200, control.check(Boolean.parseBoolean(query.get("recount"))));
            case "/scrub" -> json(200, switch (query.getOrDefault("do", "")) {
                case "start" -> control.scrubber().start(bytes(query, "rate").orElse(0), Boolean.parseBoolean(query.get("restart")));
                case "status" -> control.scrubber().status();
                case "stop" -> control.scrubber().stop();
                default -> throw new IllegalArgumentException("want do=start, status or stop");
            });
            case "/resize" -> json(200, control.resize(bytes(query, "meta"), bytes(query, "data")));
            case "/fence" -> {
                control.fence(rid(query));
                yield done(Optional.empty());
            }
            case "/upgrade" -> json(200, control.upgrade());
            case "/slots" -> json(200, control.change(SlotChange.parse(query.getOrDefault("do", ""), query.getOrDefault("slot", ""))));
            default -> done(control.stop(lazy));
        };
    }

    private static Answer done(Optional<String> lost) {
        return json(200, OrderReply.newBuilder().setLost(lost.orElse("")));
    }

    private static Answer refusal(int code, String why) {
        return json(code, OrderReply.newBuilder().setRefused(why));
    }

    private Answer status(Predicate<NodeStatus> well) {
        var status = control.status();
        return json(well.test(status) ? 200 : 503, status.report());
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
        var given = exchange.getRequestHeaders().getFirst("Authorization");
        return given != null && MessageDigest.isEqual(given.getBytes(StandardCharsets.UTF_8), authorization);
    }

    private static long millis(Map<String, String> query, String name) {
        try {
            return Long.parseLong(query.getOrDefault(name, "0"));
        } catch (NumberFormatException e) {
            throw new IllegalArgumentException("want " + name + "=, in milliseconds", e);
        }
    }

    // It holds everything that it needs, and may load nothing from anywhere else: what a node says is nobody else's business.
    private static Answer page(HttpExchange exchange) {
        exchange.getResponseHeaders().set("Content-Security-Policy",
                "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'; connect-src 'self'; img-src data:");
        return new Answer(200, "text/html; charset=utf-8", Page.TEXT);
    }

    // Read when the page is first asked for, which on most nodes is never.
    private static final class Page {
        static final String TEXT = read();

        private static String read() {
            try (var page = AdminHttp.class.getResourceAsStream("page.html")) {
                return new String(page.readAllBytes(), StandardCharsets.UTF_8);
            } catch (IOException e) {
                throw new java.io.UncheckedIOException("the node's page is missing from its JAR", e);
            }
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
