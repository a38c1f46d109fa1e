package dev.cairn.node.member;

import com.google.protobuf.ByteString;
import com.google.protobuf.MessageLite;
import dev.cairn.block.QuorumSlot;
import dev.cairn.link.Keyring;
import dev.cairn.link.LinkRequest;
import dev.cairn.link.LinkSettings;
import dev.cairn.link.Secret;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.proto.Invitations;
import dev.cairn.proto.Invitations.Invitation;
import dev.cairn.proto.Invited;
import dev.cairn.proto.JoinRequest;
import dev.cairn.proto.ProbePorts;
import dev.cairn.text.Json;
import dev.cairn.util.Threads;
import java.io.IOException;
import java.nio.file.Files;
import java.security.MessageDigest;
import java.security.SecureRandom;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Gives out tokens, and lets one machine in with each. A link that has proved a token's key reaches no service but those for joining.
public final class Inviter {
    /// The number of the service on a link; member.proto has its messages.
    static final int SERVICE = 5;
    static final String SPENT = "the token has been used or has expired; 'cairn invite DIR' prints a new one on a machine of the cluster";
    private static final Logger LOG = LoggerFactory.getLogger(Inviter.class);
    private static final String FILE = "invitations.json";

    private final StateDirectory state;
    private final long fsid;
    private final Keyring keyring;
    private final QuorumSlot self;
    private final Admission admission;
    /// Written under this lock.
    private volatile List<Invitation> invitations = List.of();

    public Inviter(StateDirectory state, long fsid, Keyring keyring, QuorumSlot self, Admission admission) {
        this.state = state;
        this.fsid = fsid;
        this.keyring = keyring;
        this.self = self;
        this.admission = admission;
        var file = state.dir().resolve(FILE);
        try {
            invitations = Files.exists(file) ? Json.read(Files.readString(file), Invitations.newBuilder()).getInvitationsList() : List.of();
        } catch (IOException e) {
            LOG.warn("{} cannot be read, so earlier tokens do not work any more: {}", file, e.getMessage());
        }
    }

    public synchronized Invited invite(Duration validFor) throws IOException {
        long id = new SecureRandom().nextLong() | 1;
        long expires = Instant.now().plus(validFor).getEpochSecond();
        store(Invitation.newBuilder().setId(id).setExpiresUnixSeconds(expires).build());
        return Invited.newBuilder().setToken(new JoinToken(fsid, id, keyring.current().forInvitation(id), self).text())
                .setExpiresUnixSeconds(expires).build();
    }

    private Stream<Invitation> valid() {
        return invitations.stream().filter(invitation -> Instant.now().getEpochSecond() < invitation.getExpiresUnixSeconds());
    }

    private Optional<Invitation> find(long id) {
        return valid().filter(invitation -> invitation.getId() == id).findFirst();
    }

    private void store(Invitation changed) throws IOException {
        var next = Stream.concat(valid().filter(other -> other.getId() != changed.getId()), Stream.of(changed)).toList();
        state.store(FILE, Json.pretty(Invitations.newBuilder().addAllInvitations(next)) + "\n");
        invitations = next;
    }

    /// See [LinkSettings#invited].
    public Optional<LinkSettings> settings(long id) {
        var secret = keyring.current();
        return find(id).map(_ -> new LinkSettings(id, new Keyring(secret.forInvitation(id)), Map.of(SERVICE, request -> {
            var asked = request.message(JoinRequest.parser());
            answer(secret, request, () -> {
                claim(id, asked.getClaim());
                return admission.admit(asked);
            });
        }, PortProbe.SERVICE, request -> {
            var asked = request.message(ProbePorts.parser());
            answer(secret, request, () -> {
                claimable(id, asked.getClaim());
                return admission.probe(asked.toBuilder().clearClaim().build());
            });
        })));
    }

    private void answer(Secret secret, LinkRequest request, Callable<MessageLite> work) {
        // A link may have been kept open across a change of the secret, which ends all tokens.
        if (!secret.equals(keyring.current())) {
            request.fail(SPENT);
            return;
        }
        Threads.start("cairn-admit", () -> {
            try {
                request.reply(work.call());
            } catch (Exception e) {
                LOG.warn("{} cannot join: {}", request.link().peer(), e.getMessage());
                request.fail(String.valueOf(e.getMessage()));
            }
        });
    }

    /// The first machine that asks has the token for itself, and may ask again after an interruption.
    private synchronized void claim(long id, ByteString claim) throws IOException {
        store(claimable(id, claim).toBuilder().setClaim(claim).build());
    }

    private Invitation claimable(long id, ByteString claim) throws IOException {
        return find(id).filter(found -> !claim.isEmpty()
                && (found.getClaim().isEmpty() || MessageDigest.isEqual(found.getClaim().toByteArray(), claim.toByteArray())))
                .orElseThrow(() -> new IOException(SPENT));
    }
}
