package dev.cairn.quorum.access;

import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.link.DeviceService;
import dev.cairn.link.Keyring;
import dev.cairn.link.Link;
import dev.cairn.link.LinkException;
import dev.cairn.link.LinkRefusedException;
import dev.cairn.link.LinkRequest;
import dev.cairn.link.LinkService;
import dev.cairn.link.LinkSettings;
import dev.cairn.link.ReaderFilter;
import dev.cairn.link.ReaderLimits;
import dev.cairn.link.Secret;
import dev.cairn.proto.ClientKeyRecord;
import dev.cairn.proto.ClientKeys;
import dev.cairn.proto.ManageClients;
import dev.cairn.proto.NodeRequest;
import dev.cairn.proto.Refused;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.util.TokenBucket;
import dev.cairn.util.Worker;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import java.util.function.Function;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.NullMarked;

/// Admits the holders of client keys at a node's port, for as long as the server confirms their keys. Their links reach only three
/// services, each behind the [ReaderFilter]. A node without readers asks the server nothing. docs/design/client-keys.md has the design.
@NullMarked
final class ClientGate implements LinkSettings.Readers, AutoCloseable {
    /// From the question for the table. With one more round, a revoked key's links end within ten seconds.
    static final Duration VALID_FOR = Duration.ofSeconds(8);
    private static final Duration ASK_EVERY = Duration.ofSeconds(1);
    /// A key that an older table lacks may be a new one.
    private static final Duration COMPLETE_FOR = Duration.ofSeconds(2);
    private static final Duration ASKS_AFTER_GREETING_FOR = Duration.ofMinutes(1);
    /// The server takes some microseconds for a token, so one key gets a part of the server's time.
    private static final Duration TOKEN = Duration.ofNanos(20_000);
    private static final int TOKENS_MAX = 100_000;
    private static final int NODE_REQUEST_TOKENS = 100;
    private static final String UNCONFIRMED = "no server has confirmed the client key lately";
    private static final String INVALID = "the client key is not valid: it was revoked, or the volume's secret has changed, or the "
            + "volume was recovered, or its server runs a version before 0.8";

    /// The services that readers reach.
    ///
    /// @param devices filters by itself, because it takes bulk data
    /// @param server  takes a request that has passed the filter
    record Services(DeviceService devices, BiConsumer<Link, ServerRequest> server, LinkService node) {}

    private record Table(long version, Map<Long, ClientKeyRecord> keys, long askedNanos) {}

    /// One key at this node. It outlives its links, so a new link gets no new budgets.
    private final class Reader {
        final ClientKeyRecord key;
        final Secret volumeSecret;
        final TokenBucket requests = new TokenBucket(TOKEN, TOKENS_MAX, nanos.getAsLong());
        final LinkSettings settings;

        Reader(ClientKeyRecord key, Secret volumeSecret) {
            this.key = key;
            this.volumeSecret = volumeSecret;
            settings = new LinkSettings(fsid, new Keyring(volumeSecret.forClient(key.getId()), key.getId()), Map.of(
                    DeviceService.NUMBER, whileValid(services.devices), ServerService.NUMBER, whileValid(this::askServer),
                    NodeService.NUMBER, whileValid(this::askNode))).limitedTo(ReaderLimits.ofOneKey(System.nanoTime()));
        }

        /// This process may have been paused, and its worker may run after the link's thread.
        private LinkService whileValid(LinkService service) {
            return request -> {
                if (obstacle().isEmpty()) {
                    service.serve(request);
                } else {
                    enforce();
                }
            };
        }

        Optional<String> obstacle() {
            var known = table;
            if (!known.keys.containsKey(key.getId()) || !volumeSecret.equals(keyring.current())) {
                return Optional.of(INVALID);
            }
            return isOlder(known.askedNanos, VALID_FOR) ? Optional.of(UNCONFIRMED) : Optional.empty();
        }

        private void askServer(LinkRequest request) throws InvalidProtocolBufferException {
            var asked = request.message(ServerRequest.parser());
            if (asked.equals(ServerRequest.getDefaultInstance())) {
                services.server.accept(request.link(), asked);
                return;
            }
            var refusal = ReaderFilter.refusal(asked, key.getId());
            if (refusal.isPresent()) {
                request.link().tell(ServerService.NUMBER, ServerMessage.newBuilder().setRid(asked.getRid())
                        .setReply(ServerReply.newBuilder().setRequestNr(asked.getRequestNr())
                                .setRefused(Refused.newBuilder().setKind(Refused.Kind.INVALID).setWhy(refusal.get()))).build());
            } else if (requests.take(ReaderFilter.tokens(asked), nanos.getAsLong())) {
                // Without tokens the request is dropped, and its mount repeats it.
                services.server.accept(request.link(), ReaderFilter.confined(asked, key.getName()));
            }
        }

        private void askNode(LinkRequest request) throws InvalidProtocolBufferException {
            var refusal = ReaderFilter.refusal(request.message(NodeRequest.parser()), key.getId());
            if (refusal.isEmpty() && requests.take(NODE_REQUEST_TOKENS, nanos.getAsLong())) {
                services.node.serve(request);
            } else {
                request.fail(refusal.orElse("the client key asks too often"));
            }
        }
    }

    private final long fsid;
    private final Keyring keyring;
    private final Services services;
    private final Function<ManageClients, CompletionStage<ClientKeys>> server;
    private final LongSupplier nanos;
    private final Worker worker = new Worker("client-keys", ASK_EVERY, this::tick);
    /// By key id.
    private final Map<Long, Reader> readers = new ConcurrentHashMap<>();
    private volatile Table table;
    // Guarded by this.
    private long greetedNanos;
    private boolean started;
    /// Ends with the answer to the next question, or without one.
    private CompletableFuture<Boolean> nextAnswer = new CompletableFuture<>();

    /// @param keyring has the volume's secret
    /// @param nanos   as [System#nanoTime]
    ClientGate(long fsid, Keyring keyring, Services services, Function<ManageClients, CompletionStage<ClientKeys>> server,
            LongSupplier nanos) {
        this.fsid = fsid;
        this.keyring = keyring;
        this.services = services;
        this.server = server;
        this.nanos = nanos;
        table = new Table(0, Map.of(), nanos.getAsLong() - 2 * VALID_FOR.toNanos());
    }

    private boolean isOlder(long atNanos, Duration age) {
        return nanos.getAsLong() - atNanos > age.toNanos();
    }

    @Override
    public synchronized CompletionStage<?> whenKnown(long keyId) {
        noteGreeting();
        boolean isValid = table.keys.containsKey(keyId) && !isOlder(table.askedNanos, VALID_FOR);
        return isValid ? CompletableFuture.completedFuture(true) : nextAnswer;
    }

    @Override
    public LinkSettings settings(long keyId) throws LinkException {
        var known = table;
        var key = known.keys.get(keyId);
        if (isOlder(known.askedNanos, key == null ? COMPLETE_FOR : VALID_FOR)) {
            throw new LinkException(UNCONFIRMED);
        }
        var secret = keyring.current();
        if (key == null || key.getSecretId() != secret.id()) {
            throw new LinkRefusedException(INVALID);
        }
        return readers.computeIfAbsent(keyId, _ -> new Reader(key, secret)).settings;
    }

    private synchronized void noteGreeting() {
        if (!started) {
            started = true;
            greetedNanos = nanos.getAsLong();
            worker.start();
        } else if (isOlder(greetedNanos, ASKS_AFTER_GREETING_FOR)) {
            worker.wake();
        }
        greetedNanos = nanos.getAsLong();
    }

    private synchronized CompletableFuture<Boolean> takeNextAnswer() {
        var taken = nextAnswer.completeOnTimeout(false, ASK_EVERY.toMillis(), TimeUnit.MILLISECONDS);
        nextAnswer = new CompletableFuture<>();
        return taken;
    }

    private synchronized boolean wasGreetedLately() {
        return !isOlder(greetedNanos, ASKS_AFTER_GREETING_FOR);
    }

    void tick() {
        enforce();
        var before = table;
        var question = ManageClients.newBuilder().setKnownVersion(before.version);
        readers.forEach((id, reader) -> reader.settings.keyring().links().stream().map(link -> link.address().getHostAddress()).distinct()
                .forEach(address -> question.addLinksBuilder().setKeyId(id).setAddress(address)));
        if (question.getLinksCount() > 0 || wasGreetedLately()) {
            var awaited = takeNextAnswer();
            long askedNanos = nanos.getAsLong();
            // Without an answer the table grows old, and that ends the links.
            server.apply(question.build()).thenAccept(answer -> heard(new Table(answer.getVersion(),
                    answer.getVersion() == before.version ? before.keys : byId(answer.getKeysList()), askedNanos)))
                    .thenRun(() -> awaited.complete(true));
        }
    }

    private static Map<Long, ClientKeyRecord> byId(List<ClientKeyRecord> keys) {
        return keys.stream().collect(Collectors.toUnmodifiableMap(ClientKeyRecord::getId, key -> key));
    }

    private void heard(Table answer) {
        synchronized (this) {
            // A late answer to an earlier question may still have a key that has been revoked.
            if (answer.askedNanos - table.askedNanos > 0) {
                table = answer;
            }
        }
        enforce();
    }

    private void enforce() {
        readers.forEach((id, reader) -> reader.obstacle().ifPresent(why -> {
            readers.remove(id, reader);
            reader.settings.keyring().close(why);
        }));
    }

    @Override
    public void close() {
        worker.close();
    }
}
