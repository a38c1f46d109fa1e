package dev.cairn.link;

import com.google.protobuf.ByteString;
import dev.cairn.link.Secret.Side;
import dev.cairn.proto.Handshake;
import dev.cairn.proto.LinkChallenge;
import dev.cairn.proto.LinkHello;
import dev.cairn.proto.LinkProof;
import java.security.MessageDigest;
import java.util.List;
import java.util.Optional;

/// Decides what one side says at the beginning of a link, and whether it lets the other one in. No clock, no I/O.
///
///     client   hello --------------> proof ------------> [welcome is right] met
///     server          challenge ---------> [proof is right] welcome, met
///
/// The client proves first: who only listens at a port learns nothing to try secrets on. What is wrong is said in the third person, since
/// both sides log the same sentence.
final class Greeting {
    static final int PROTOCOL = 1;
    private static final int NONCE_BYTES = 32;

    /// @param send to the other side, if there is anything to say
    /// @param met  the link may be used
    /// @param refused why there will be no link; `send` tells the other side, unless it was the one to say so
    record Step(Optional<Handshake> send, boolean met, Optional<String> refused) {}

    private final Side side;
    private final int protocol;
    private final long fsid;
    private final List<Secret> secrets;
    private final byte[] certificate;
    private final byte[] nonce;
    private byte[] otherNonce;
    private Secret proved;

    /// @param secrets     the current one; a client may also have the next one
    /// @param certificate of the server, as this side sees it in the TLS session
    /// @param nonce       32 random bytes
    Greeting(Side side, int protocol, long fsid, List<Secret> secrets, byte[] certificate, byte[] nonce) {
        if (nonce.length != NONCE_BYTES) throw new IllegalArgumentException("nonce of " + nonce.length + " bytes");
        this.side = side;
        this.protocol = protocol;
        this.fsid = fsid;
        this.secrets = secrets;
        this.certificate = certificate;
        this.nonce = nonce;
    }

    /// The client's first word.
    Handshake hello(long clientKeyId) {
        return say().setHello(LinkHello.newBuilder().setFsid(fsid).setClientKey(clientKeyId).setNonce(ByteString.copyFrom(nonce))).build();
    }

    Step on(Handshake heard) {
        if (heard.getStepCase() == Handshake.StepCase.REFUSED) return new Step(Optional.empty(), false, Optional.of(heard.getRefused()));
        boolean client = side == Side.CLIENT;
        if (heard.getProtocol() != protocol) {
            int clients = client ? protocol : heard.getProtocol(), servers = client ? heard.getProtocol() : protocol;
            return refuse("the client speaks version %d of the link's protocol and the server version %d: update the older one".formatted(clients, servers));
        }
        boolean inTurn = switch (heard.getStepCase()) {
            case HELLO -> !client && otherNonce == null && take(heard.getHello().getNonce());
            case CHALLENGE -> client && otherNonce == null && take(heard.getChallenge().getNonce());
            case PROOF -> !client && otherNonce != null;
            case WELCOME -> client && otherNonce != null;
            case REFUSED, STEP_NOT_SET -> false;
        };
        if (!inTurn) return refuse("the %s said %s out of turn".formatted(client ? "server" : "client", heard.getStepCase()));
        return switch (heard.getStepCase()) {
            case HELLO -> heard.getHello().getFsid() != fsid
                    ? refuse("the client wants volume %016x, the server has volume %016x".formatted(heard.getHello().getFsid(), fsid))
                    : send(say().setChallenge(LinkChallenge.newBuilder().setNonce(ByteString.copyFrom(nonce))), false);
            case CHALLENGE -> send(say().setProof(clientProof()), false);
            case PROOF -> isRight(heard.getProof(), Side.CLIENT) ? send(say().setWelcome(LinkProof.newBuilder().setHmac(hmac(proved, Side.SERVER))), true)
                    : refuse("the client does not know the secret of volume %016x".formatted(fsid));
            case WELCOME -> isRight(heard.getWelcome(), Side.SERVER) ? new Step(Optional.empty(), true, Optional.empty())
                    : refuse("the server does not know the secret of volume %016x".formatted(fsid));
            case REFUSED, STEP_NOT_SET -> throw new IllegalStateException("seen above");
        };
    }

    private boolean take(ByteString theirs) {
        otherNonce = theirs.toByteArray();
        return otherNonce.length == NONCE_BYTES;
    }

    /// The secret that the other side has shown, once it is met.
    Secret proved() {
        return proved;
    }

    private LinkProof clientProof() {
        var proof = LinkProof.newBuilder().setHmac(hmac(secrets.getFirst(), Side.CLIENT));
        if (secrets.size() > 1) proof.setNextHmac(hmac(secrets.getLast(), Side.CLIENT));
        return proof.build();
    }

    private ByteString hmac(Secret secret, Side of) {
        boolean client = side == Side.CLIENT;
        return ByteString.copyFrom(secret.proof(of, fsid, client ? nonce : otherNonce, client ? otherNonce : nonce, certificate));
    }

    private boolean isRight(LinkProof theirs, Side of) {
        for (var secret : side == Side.CLIENT ? secrets : secrets.subList(0, 1)) {
            var right = hmac(secret, of).toByteArray();
            if (MessageDigest.isEqual(theirs.getHmac().toByteArray(), right) || MessageDigest.isEqual(theirs.getNextHmac().toByteArray(), right)) {
                proved = secret;
                return true;
            }
        }
        return false;
    }

    Step refuse(String why) {
        return new Step(Optional.of(say().setRefused(why).build()), false, Optional.of(why));
    }

    private static Step send(Handshake.Builder what, boolean met) {
        return new Step(Optional.of(what.build()), met, Optional.empty());
    }

    private Handshake.Builder say() {
        return Handshake.newBuilder().setProtocol(protocol);
    }
}
