package dev.cairn.node.secret;

import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.LabelFile;
import dev.cairn.block.VolumeDevices;
import dev.cairn.link.Keyring;
import dev.cairn.link.LinkRequest;
import dev.cairn.link.LinkService;
import dev.cairn.link.Secret;
import dev.cairn.node.config.ClientKey;
import dev.cairn.node.config.SecretFiles;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.config.VolumeSecret;
import dev.cairn.proto.NextSecretStored;
import dev.cairn.proto.SecretRequest;
import dev.cairn.util.Threads;
import dev.cairn.util.Worker;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.BooleanSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Keeps this node's [Keyring] and its [SecretFiles] at the volume's secret. A node with the devices reads the labels. A node without
/// them gets the next secret from a slot, or from the operator's file if it has missed a change.
public abstract sealed class SecretKeeper implements LinkService, AutoCloseable {
    /// The number of the service on a link; secret.proto has its messages.
    public static final int SERVICE = 4;
    private static final Logger LOG = LoggerFactory.getLogger(SecretKeeper.class);
    private static final Duration FOLLOW_AGAIN = Duration.ofMillis(500);

    public final long fsid;
    public final Keyring keyring;
    final SecretFiles files;
    final CompletableFuture<Void> leftOut = new CompletableFuture<>();
    private Secret stored;
    private BooleanSupplier isRefused;
    private final Worker worker = new Worker("secret", FOLLOW_AGAIN, () -> follow(isRefused.getAsBoolean()));

    private SecretKeeper(long fsid, Keyring keyring, SecretFiles files) {
        this.fsid = fsid;
        this.keyring = keyring;
        this.files = files;
    }

    /// @throws IOException if a change of the secret has left this node out
    public static SecretKeeper of(VolumeDevices devices, StateDirectory state, String nodeId) throws IOException {
        if (devices.label().leftOut().contains(nodeId)) {
            throw new IOException("node %s was left out when the volume's secret was changed; to let this machine in again, delete %s"
                    .formatted(nodeId, state.dir().resolve("node_id")));
        }
        return new FromLabels(devices, new SecretFiles(state.dir()), nodeId);
    }

    /// For a machine of a cluster, which has a label of its own.
    public static SecretKeeper of(LabelFile labels, StateDirectory state) throws IOException {
        var files = new SecretFiles(state.dir());
        return new FromOwnLabel(labels, files.latest(VolumeSecret.of(labels.label())), files);
    }

    /// For a node that talks to no other one.
    public static SecretKeeper of(DeviceLabel label, StateDirectory state) {
        return new Fixed(label, new SecretFiles(state.dir()));
    }

    /// @param given the operator's file
    public static SecretKeeper of(Path given, StateDirectory state) throws IOException {
        var files = new SecretFiles(state.dir());
        var key = ClientKey.read(given);
        return key.isPresent() ? new OfReader(given, key.get(), files)
                : new FromSlots(given, files.latest(VolumeSecret.read(given)), files);
    }

    /// What the operator has to do when the slots refuse the secret. A node that reads the shared labels needs no help.
    public Optional<String> remedy() {
        return Optional.empty();
    }

    /// Done when the labels say that this node is left out.
    public CompletionStage<Void> leftOut() {
        return leftOut;
    }

    /// Stores the secret, and follows it on a thread of its own from now on.
    ///
    /// @param refused whether the slots refuse this node
    public void start(BooleanSupplier refused) throws IOException {
        store();
        if (changesElsewhere()) {
            isRefused = refused;
            worker.start();
        }
    }

    /// May block on a device.
    synchronized void follow(boolean refused) throws IOException {
        look(refused);
        store();
    }

    final synchronized void store() throws IOException {
        var secret = keyring.current();
        if (!secret.equals(stored) && keyring.clientKeyId() == 0) {
            files.storeCurrent(VolumeSecret.of(fsid, secret));
            if (stored != null) {
                LOG.info("the volume has a new secret");
            }
            stored = secret;
        }
    }

    final synchronized Secret stored() {
        return stored;
    }

    abstract boolean changesElsewhere();

    abstract void look(boolean refused) throws IOException;

    @Override
    public void close() {
        worker.close();
    }

    private static final class Fixed extends SecretKeeper {
        Fixed(DeviceLabel label, SecretFiles files) {
            super(label.fsid(), new Keyring(VolumeSecret.of(label).key()), files);
        }

        @Override
        boolean changesElsewhere() {
            return false;
        }

        @Override
        void look(boolean refused) {}

        @Override
        public void serve(LinkRequest request) {
            request.fail("this node takes no other secret");
        }
    }

    /// A node with a client key never has the secret. When its key is refused, it goes on with a new one from the operator's file.
    private static final class OfReader extends SecretKeeper {
        private final Path given;

        OfReader(Path given, ClientKey key, SecretFiles files) throws IOException {
            super(key.fsid(), new Keyring(key.key(), key.id()), files);
            this.given = given;
            files.forgetAll(given);
        }

        @Override
        public Optional<String> remedy() {
            return Optional.of("write a new key to %s ('cairn client add --read-only NAME MOUNT' prints one on a working node)"
                    .formatted(given));
        }

        @Override
        boolean changesElsewhere() {
            return true;
        }

        @Override
        void look(boolean refused) throws IOException {
            if (refused) {
                ClientKey.read(given).filter(key -> key.fsid() == fsid).ifPresent(key -> keyring.changeClientKey(key.key(), key.id()));
            }
        }

        @Override
        public void serve(LinkRequest request) {
            request.fail("this node has a client key, and takes no secret");
        }
    }

    private static final class FromLabels extends SecretKeeper {
        private final VolumeDevices devices;
        private final String nodeId;

        FromLabels(VolumeDevices devices, SecretFiles files, String nodeId) {
            super(devices.label().fsid(), new Keyring(VolumeSecret.of(devices.label()).key()), files);
            this.devices = devices;
            this.nodeId = nodeId;
        }

        @Override
        boolean changesElsewhere() {
            return devices.label().slots().isShared();
        }

        @Override
        void look(boolean refused) throws IOException {
            var label = devices.reread();
            var secret = VolumeSecret.of(label).key();
            if (label.leftOut().contains(nodeId)) {
                leftOut.complete(null);
            } else if (!secret.equals(keyring.current())) {
                // Its writer may not have flushed yet. A power cut must not bring back a secret that other nodes have dropped.
                // Either label alone counts, and the metadata device's is written first.
                devices.metadata().flush();
                keyring.change(secret);
            }
        }

        @Override
        public void serve(LinkRequest request) {
            request.fail("this node takes the secret from the labels");
        }
    }

    /// A slot tells it the next secret, which becomes the current one when a link proves it.
    private abstract static sealed class Told extends SecretKeeper {
        Told(VolumeSecret secret, SecretFiles files) throws IOException {
            super(secret.fsid(), new Keyring(secret.key()), files);
            files.next(fsid).ifPresent(next -> keyring.expect(next.key()));
        }

        @Override
        boolean changesElsewhere() {
            return true;
        }

        @Override
        public void serve(LinkRequest request) throws InvalidProtocolBufferException {
            var next = new Secret(request.message(SecretRequest.parser()).getNext().getSecret().toByteArray());
            Threads.start("cairn-next-secret", () -> {
                try {
                    expect(next);
                    request.reply(NextSecretStored.getDefaultInstance());
                } catch (IOException e) {
                    request.fail("it cannot write to %s: %s".formatted(files.dir(), e.getMessage()));
                }
            });
        }

        private synchronized void expect(Secret next) throws IOException {
            // The file of the next secret may be the only one that has the current secret yet.
            store();
            files.storeNext(VolumeSecret.of(fsid, next));
            keyring.expect(next);
        }
    }

    private static final class FromSlots extends Told {
        private final Path given;

        FromSlots(Path given, VolumeSecret secret, SecretFiles files) throws IOException {
            super(secret, files);
            this.given = given;
        }

        @Override
        public Optional<String> remedy() {
            return Optional.of("if the secret has been changed, write the new one to %s ('cairn secret MOUNT' prints it on a working node)"
                    .formatted(given));
        }

        @Override
        void look(boolean refused) throws IOException {
            if (refused) {
                var secret = VolumeSecret.read(given);
                // A link may just have replaced the stored secret, which is not among the former ones until the next store.
                if (secret.fsid() == fsid && !secret.key().equals(stored()) && !files.isFormer(secret)) {
                    keyring.expect(secret.key());
                }
            }
        }
    }

    /// The node that makes a change writes its label first. On all others the label follows the keyring.
    private static final class FromOwnLabel extends Told {
        private final LabelFile labels;

        FromOwnLabel(LabelFile labels, VolumeSecret secret, SecretFiles files) throws IOException {
            super(secret, files);
            this.labels = labels;
        }

        @Override
        public Optional<String> remedy() {
            return Optional.of("the secret was changed while this machine was away; let it join again with a token of 'cairn invite DIR'");
        }

        @Override
        void look(boolean refused) throws IOException {
            var labelled = VolumeSecret.of(labels.label());
            if (labelled.key().equals(stored())) {
                return;
            }
            if (files.isFormer(labelled)) {
                labels.changeSecret(labelled.secret(), stored().toHex(), List.of());
            } else {
                keyring.change(labelled.key());
            }
        }
    }
}
