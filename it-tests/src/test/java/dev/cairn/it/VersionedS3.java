package dev.cairn.it;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URLDecoder;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.UUID;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// An S3 server on loopback whose one bucket, `archive`, has versions and Object Lock in compliance mode. It lists versions in short pages.
final class VersionedS3 implements AutoCloseable {
    private static final int PAGE = 5;

    /// @param body each character is one byte; null for a delete marker
    private record Version(String key, String id, String body, Instant stored) {}

    private record Answer(int status, String body) {}

    /// By key, the newest first.
    private final List<Version> versions = new ArrayList<>();
    private final Map<String, Instant> locks = new HashMap<>();
    private final Map<String, Map<Integer, String>> uploads = new HashMap<>();
    private final HttpServer server = HttpServer.create(new InetSocketAddress(InetAddress.ofLiteral("127.0.0.1"), 0), 0);
    volatile boolean refusesLocks;

    VersionedS3() throws IOException {
        server.createContext("/", this::serve);
        server.start();
    }

    String endpoint() {
        return "http://127.0.0.1:" + server.getAddress().getPort();
    }

    synchronized List<String> keys() {
        return versions.stream().map(Version::key).distinct().toList();
    }

    /// Without a body it is a plain deletion.
    synchronized void put(String key, String body) {
        versions.addFirst(new Version(key, UUID.randomUUID().toString(), body, Instant.now().truncatedTo(ChronoUnit.MILLIS)));
        versions.sort(Comparator.comparing(Version::key));
    }

    /// Deletes every version that S3 would let go at that time.
    synchronized void deleteUnlocked(Instant time) {
        versions.removeIf(version -> !locks.getOrDefault(version.id, Instant.MIN).isAfter(time));
    }

    /// What a lifecycle rule does when all locks have ended.
    synchronized void expireNoncurrent() {
        versions.retainAll(versions.stream().filter(this::isLatest).toList());
    }

    private boolean isLatest(Version version) {
        return find(version.key, null).id.equals(version.id);
    }

    private Version find(String key, String id) {
        return versions.stream().filter(one -> one.key.equals(key) && (id == null || one.id.equals(id))).findFirst().orElse(null);
    }

    private synchronized void serve(HttpExchange exchange) throws IOException {
        try (exchange) {
            var answer = answer(exchange);
            boolean head = exchange.getRequestMethod().equals("HEAD");
            exchange.getResponseHeaders().set("Connection", "close");
            exchange.getResponseHeaders().set("ETag", "opaque");
            exchange.getResponseHeaders().set("Content-Length", Integer.toString(answer.body.length()));
            exchange.sendResponseHeaders(answer.status, head || answer.body.isEmpty() ? -1 : answer.body.length());
            if (!head) {
                exchange.getResponseBody().write(answer.body.getBytes(ISO_8859_1));
            }
        }
    }

    private Answer answer(HttpExchange exchange) throws IOException {
        var query = new HashMap<String, String>();
        for (var pair : Objects.toString(exchange.getRequestURI().getRawQuery(), "").split("&", -1)) {
            query.put(pair.split("=", 2)[0], URLDecoder.decode(pair.substring(pair.indexOf('=') + 1), UTF_8));
        }
        var key = exchange.getRequestURI().getPath().replaceFirst("^/archive/?", "");
        var headers = exchange.getRequestHeaders();
        var source = headers.getFirst("x-amz-copy-source");
        var body = source == null ? new String(exchange.getRequestBody().readAllBytes(), ISO_8859_1)
                : range(find(key, source.replaceFirst(".*versionId=", "")).body, headers.getFirst("x-amz-copy-source-range"));
        var action = exchange.getRequestMethod() + Stream.of("uploads", "uploadId", "delete", "list-type", "versions", "versioning",
                "lifecycle", "retention", "object-lock").filter(query::containsKey).findFirst().map(name -> " " + name).orElse("");
        switch (action) {
            case "PUT" -> put(key, body);
            case "POST delete" -> elements(body, "Key").forEach(one -> put(one, null));
            case "POST uploads" -> uploads.put(key, new TreeMap<>());
            case "PUT uploadId" -> uploads.get(key).put(Integer.valueOf(query.get("partNumber")), body);
            case "POST uploadId" -> put(key, String.join("", uploads.remove(key).values()));
            case "DELETE uploadId" -> uploads.remove(key);
            default -> {
                return key.isEmpty() ? bucket(action, query)
                        : object(action, find(key, query.get("versionId")), body, headers.getFirst("Range"));
            }
        }
        return xml("<UploadId>1</UploadId><ETag>opaque</ETag>");
    }

    private Answer bucket(String action, Map<String, String> query) {
        var found = versions.stream().filter(version -> version.key.startsWith(query.getOrDefault("prefix", ""))).toList();
        return switch (action) {
            case "GET versioning" -> xml("<Status>Enabled</Status>");
            case "GET object-lock" -> xml("<ObjectLockEnabled>Enabled</ObjectLockEnabled>");
            case "GET uploads", "GET lifecycle" -> xml("");
            case "GET list-type" -> xml(found.stream().filter(one -> one.body != null && isLatest(one)).map(one -> entry("Contents", one))
                    .collect(Collectors.joining()));
            case "GET versions" -> {
                var marker = query.getOrDefault("version-id-marker", "");
                var rest = found.subList(found.stream().map(Version::id).toList().indexOf(marker) + 1, found.size());
                yield xml(rest.stream().limit(PAGE).map(one -> entry(one.body == null ? "DeleteMarker" : "Version", one))
                        .collect(Collectors.joining()) + tag("IsTruncated", rest.size() > PAGE) + (rest.size() <= PAGE ? ""
                        : tag("NextKeyMarker", rest.get(PAGE - 1).key) + tag("NextVersionIdMarker", rest.get(PAGE - 1).id)));
            }
            default -> error(501, "NotImplemented");
        };
    }

    private Answer object(String action, Version version, String body, String range) {
        if (version == null || version.body == null) {
            return version != null && action.endsWith("retention") ? error(405, "MethodNotAllowed") : error(404, "NoSuchKey");
        }
        var lock = locks.get(version.id);
        return switch (action) {
            case "GET", "HEAD" -> new Answer(range == null ? 200 : 206, range(version.body, range));
            case "GET retention" -> lock == null ? error(404, "NoSuchObjectLockConfiguration")
                    : xml(tag("Mode", "COMPLIANCE") + tag("RetainUntilDate", lock));
            case "PUT retention" -> {
                var until = Instant.parse(elements(body, "RetainUntilDate").getFirst());
                if (refusesLocks || !body.contains("COMPLIANCE") || (lock != null && until.isBefore(lock))) {
                    yield error(403, "AccessDenied");
                }
                locks.put(version.id, until);
                yield xml("");
            }
            default -> error(501, "NotImplemented");
        };
    }

    private String entry(String kind, Version version) {
        return tag(kind, tag("Key", version.key) + tag("VersionId", version.id) + tag("IsLatest", isLatest(version))
                + tag("LastModified", version.stored)
                + (version.body == null ? "" : tag("Size", version.body.length()) + tag("ETag", version.body.hashCode())));
    }

    private static String range(String body, String header) {
        var ends = header == null ? null : header.split("[=-]", -1);
        return ends == null ? body : body.substring(Integer.parseInt(ends[1]), Math.min(body.length(), Integer.parseInt(ends[2]) + 1));
    }

    private static List<String> elements(String xml, String name) {
        return Pattern.compile("<" + name + ">(.*?)<").matcher(xml).results().map(found -> found.group(1)).toList();
    }

    private static String tag(String name, Object value) {
        return "<" + name + ">" + value + "</" + name + ">";
    }

    private static Answer xml(String elements) {
        return new Answer(200, tag("Result", elements));
    }

    private static Answer error(int status, String code) {
        return new Answer(status, tag("Error", tag("Code", code)));
    }

    @Override
    public void close() {
        server.stop(0);
    }
}
