package dev.cairn.tier.store;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URLDecoder;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Function;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import software.amazon.awssdk.utils.Md5Utils;

/// An S3 server on loopback with the one bucket `archive`. It refuses unknown headers and bodies without a matching MD5, and knows
/// storage classes, thaws, versions and Object Lock.
/// It checks no signatures: S3Proxy does that in `it-tests`.
final class StrictS3 implements AutoCloseable {
    private static final Set<String> AMZ_HEADERS =
            Set.of("x-amz-date", "x-amz-content-sha256", "x-amz-storage-class", "x-amz-security-token");
    private static final Set<String> COLD_CLASSES = Set.of("GLACIER", "DEEP_ARCHIVE", "TAPE");
    private static final String LONG_AGO = "2020-01-01T00:00:00Z";

    /// @param body each character is one byte
    record Answer(int status, String body, Map<String, String> headers) {
        static final Answer LOST = new Answer(0, "", Map.of());

        static Answer ok(String body) {
            return new Answer(200, body, Map.of("ETag", "\"opaque\""));
        }

        static Answer error(int status, String code) {
            return new Answer(status, "<Error><Code>" + code + "</Code><Message>no</Message></Error>", Map.of());
        }
    }

    /// @param action the method and the subresource, as in `POST restore`
    record Request(String action, String key, Map<String, String> query, Map<String, String> headers, String body) {}

    record Stored(String contents, String storageClass) {}

    record Lock(String mode, Instant until) {}

    record Upload(String storageClass, Map<Integer, String> parts) {}

    final Map<String, Stored> objects = new ConcurrentSkipListMap<>();
    final Map<String, Upload> uploads = new ConcurrentSkipListMap<>();
    /// Whether the thaw of a key has ended.
    final Map<String, Boolean> thaws = new ConcurrentHashMap<>();
    final List<Stored> oldVersions = new CopyOnWriteArrayList<>();
    /// Answers that replace the usual ones, by action.
    final Map<String, Function<Request, Answer>> odd = new ConcurrentHashMap<>();
    final Map<String, Lock> locks = new ConcurrentHashMap<>();
    volatile boolean versioned;
    volatile boolean hasObjectLock;
    private final HttpServer server = HttpServer.create(new InetSocketAddress(InetAddress.ofLiteral("127.0.0.1"), 0), 0);

    StrictS3() throws IOException {
        server.createContext("/", this::serve);
        server.start();
    }

    String endpoint() {
        return "http://127.0.0.1:" + server.getAddress().getPort();
    }

    private void serve(HttpExchange exchange) throws IOException {
        try (exchange) {
            var request = parse(exchange);
            var answer = odd.getOrDefault(request.action, this::usual).apply(request);
            if (answer.equals(Answer.LOST)) {
                return;
            }
            answer.headers.forEach(exchange.getResponseHeaders()::set);
            exchange.getResponseHeaders().set("Connection", "close");
            boolean empty = request.action.equals("HEAD") || answer.body.isEmpty();
            exchange.sendResponseHeaders(answer.status, empty ? -1 : answer.body.length());
            if (!empty) {
                exchange.getResponseBody().write(answer.body.getBytes(ISO_8859_1));
            }
        }
    }

    private static Request parse(HttpExchange exchange) throws IOException {
        var query = new HashMap<String, String>();
        for (var pair : Objects.toString(exchange.getRequestURI().getRawQuery(), "").split("&", -1)) {
            var sides = pair.split("=", 2);
            query.put(sides[0], sides.length < 2 ? "" : URLDecoder.decode(sides[1], UTF_8));
        }
        var headers = new HashMap<String, String>();
        exchange.getRequestHeaders().forEach((name, values) -> headers.put(name.toLowerCase(Locale.ROOT), values.getFirst()));
        var resource = Stream.of("uploads", "uploadId", "restore", "delete", "list-type", "versioning", "lifecycle", "retention",
                        "object-lock", "versions")
                .filter(query::containsKey).findFirst().map(name -> " " + name).orElse("");
        return new Request(exchange.getRequestMethod() + resource, exchange.getRequestURI().getPath().replaceFirst("^/archive/?", ""),
                query, headers, new String(exchange.getRequestBody().readAllBytes(), ISO_8859_1));
    }

    Answer usual(Request request) {
        for (var name : request.headers.keySet()) {
            if (name.equals("expect") || (name.startsWith("x-amz-") && !AMZ_HEADERS.contains(name))) {
                return Answer.error(400, "UnsupportedHeader " + name);
            }
        }
        if ((request.action.startsWith("PUT") || request.action.equals("POST delete"))
                && !Md5Utils.md5AsBase64(request.body.getBytes(ISO_8859_1)).equals(request.headers.get("content-md5"))) {
            return Answer.error(400, "BadDigest");
        }
        var storageClass = request.headers.getOrDefault("x-amz-storage-class", "STANDARD");
        if (!storageClass.equals("STANDARD") && !COLD_CLASSES.contains(storageClass)) {
            return Answer.error(400, "InvalidStorageClass");
        }
        if (request.query.containsKey("uploadId") && !uploads.containsKey(request.key)) {
            return Answer.error(404, "NoSuchUpload");
        }
        if (request.query.containsKey("retention")) {
            return retention(request);
        }
        return request.action.matches("(GET|HEAD).*") ? read(request) : change(request, storageClass);
    }

    private Answer retention(Request request) {
        if (!hasObjectLock) {
            return Answer.error(400, "InvalidRequest");
        }
        if (!objects.containsKey(request.key)) {
            return Answer.error(404, "NoSuchKey");
        }
        var had = locks.get(request.key);
        if (request.action.startsWith("GET")) {
            return had == null ? Answer.error(404, "NoSuchObjectLockConfiguration") : Answer.ok(
                    "<Retention><Mode>" + had.mode + "</Mode><RetainUntilDate>" + had.until + "</RetainUntilDate></Retention>");
        }
        var lock = new Lock(element(request, "Mode"), Instant.parse(element(request, "RetainUntilDate")));
        if (lock.until.isBefore(Instant.now()) || lock.until.isAfter(Instant.now().plus(Duration.ofDays(36_500)))) {
            return Answer.error(400, "InvalidArgument");
        }
        if (had != null && (lock.until.isBefore(had.until) || (had.mode.equals("COMPLIANCE") && !lock.mode.equals(had.mode)))) {
            return Answer.error(403, "AccessDenied");
        }
        locks.put(request.key, lock);
        return Answer.ok("");
    }

    private static String element(Request request, String name) {
        return Pattern.compile("<" + name + ">(.*?)<").matcher(request.body).results().findFirst().orElseThrow().group(1);
    }

    private Answer change(Request request, String storageClass) {
        var key = request.key;
        switch (request.action) {
            case "PUT" -> replaced(objects.put(key, new Stored(request.body, storageClass)));
            case "DELETE" -> replaced(objects.remove(key));
            case "POST delete" -> Pattern.compile("<Key>(.*?)</Key>").matcher(request.body).results()
                    .forEach(found -> replaced(objects.remove(found.group(1))));
            case "POST uploads" -> uploads.put(key, new Upload(storageClass, new TreeMap<>()));
            case "PUT uploadId" -> uploads.get(key).parts.put(Integer.valueOf(request.query.get("partNumber")), request.body);
            case "DELETE uploadId" -> uploads.remove(key);
            case "POST uploadId" -> {
                var upload = uploads.remove(key);
                replaced(objects.put(key, new Stored(String.join("", upload.parts.values()), upload.storageClass)));
            }
            case "POST restore" -> {
                if (!COLD_CLASSES.contains(objects.get(key).storageClass)) {
                    return Answer.error(403, "InvalidObjectState");
                }
                return thaws.putIfAbsent(key, false) == null ? Answer.ok("") : Answer.error(409, "RestoreAlreadyInProgress");
            }
            default -> {
                return Answer.error(501, "NotImplemented");
            }
        }
        return Answer.ok(request.action.startsWith("POST") ? "<Result><UploadId>1</UploadId></Result>" : "");
    }

    private void replaced(Stored old) {
        if (versioned && old != null) {
            oldVersions.add(old);
        }
    }

    private Answer read(Request request) {
        return switch (request.action) {
            case "GET versioning" -> Answer.ok("<Result>" + (versioned ? "<Status>Enabled</Status>" : "") + "</Result>");
            case "GET object-lock" -> hasObjectLock ? Answer.ok("<Result><ObjectLockEnabled>Enabled</ObjectLockEnabled></Result>")
                    : Answer.error(404, "ObjectLockConfigurationNotFoundError");
            case "GET lifecycle" -> Answer.error(404, "NoSuchLifecycleConfiguration");
            case "GET list-type" -> list(request, objects.keySet(), key -> "<Contents><Key>" + key + "</Key><Size>"
                    + objects.get(key).contents.length() + "</Size><LastModified>" + LONG_AGO + "</LastModified></Contents>");
            case "GET versions" -> list(request, objects.keySet(), key -> "<Version><Key>" + key + "</Key><IsLatest>true</IsLatest><Size>"
                    + objects.get(key).contents.length() + "</Size><LastModified>" + LONG_AGO + "</LastModified></Version>");
            case "GET uploads" -> list(request, uploads.keySet(),
                    key -> "<Upload><Key>" + key + "</Key><UploadId>1</UploadId><Initiated>" + LONG_AGO + "</Initiated></Upload>");
            case "GET uploadId" -> Answer.ok("<Result/>");
            default -> objects.containsKey(request.key) ? object(request, objects.get(request.key)) : Answer.error(404, "NoSuchKey");
        };
    }

    private static Answer list(Request request, Set<String> keys, Function<String, String> xml) {
        return Answer.ok(keys.stream().filter(key -> key.startsWith(request.query.getOrDefault("prefix", ""))).map(xml)
                .collect(Collectors.joining("", "<Result>", "</Result>")));
    }

    private Answer object(Request request, Stored object) {
        int size = object.contents.length();
        boolean thawed = thaws.getOrDefault(request.key, false);
        if (request.action.equals("HEAD")) {
            var headers = new HashMap<>(Map.of("Content-Length", Integer.toString(size), "x-amz-storage-class", object.storageClass));
            if (thaws.containsKey(request.key)) {
                headers.put("x-amz-restore", "ongoing-request=\"" + !thawed + "\"");
            }
            return new Answer(200, "", headers);
        }
        if (COLD_CLASSES.contains(object.storageClass) && !thawed) {
            return Answer.error(403, "InvalidObjectState");
        }
        var range = request.headers.get("range").split("[=-]", -1);
        int first = Integer.parseInt(range[1]);
        int last = Math.min(size - 1, Integer.parseInt(range[2]));
        return first >= size ? Answer.error(416, "InvalidRange") : new Answer(206, object.contents.substring(first, last + 1),
                Map.of("Content-Range", "bytes " + first + "-" + last + "/" + size));
    }

    @Override
    public void close() {
        server.stop(0);
    }
}
