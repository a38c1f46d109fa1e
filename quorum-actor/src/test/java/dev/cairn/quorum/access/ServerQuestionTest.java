package dev.cairn.quorum.access;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.ServerMessage;
import dev.cairn.transaction.ServerProtocol;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.receptionist.Receptionist;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
class ServerQuestionTest {
    private static final long FSID = 7;
    private static final Duration PATIENCE = Duration.ofMinutes(1);

    private final ActorTestKit kit = ActorTestKit.create();

    @AfterEach
    void end() {
        kit.shutdownTestKit();
    }

    @Test
    void theWaitOutlastsADeadServerThatIsStillListed() {
        var question = new ServerQuestion(kit.system(), FSID);
        var waited = CompletableFuture.runAsync(() -> question.awaitServer(PATIENCE.multipliedBy(2)));
        var dead = kit.createTestProbe(ServerProtocol.FromMount.class);
        kit.system().receptionist().tell(Receptionist.register(ServerProtocol.serviceKey(FSID), dead.ref()));
        dead.receiveSeveralMessages(2, PATIENCE);
        assertThat(waited).isNotDone();

        dead.stop();
        var next = kit.spawn(Behaviors.<ServerProtocol.FromMount>receiveMessage(asked -> {
            asked.replyTo().tell(new ServerProtocol.ToMount(ServerMessage.getDefaultInstance()));
            return Behaviors.same();
        }));
        kit.system().receptionist().tell(Receptionist.register(ServerProtocol.serviceKey(FSID), next));
        assertThat(waited).succeedsWithin(PATIENCE);
    }
}
