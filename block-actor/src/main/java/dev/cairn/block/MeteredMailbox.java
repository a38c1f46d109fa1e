package dev.cairn.block;

import com.typesafe.config.Config;
import java.util.Locale;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.LongAdder;
import org.apache.pekko.actor.ActorRef;
import org.apache.pekko.actor.ActorSystem;
import org.apache.pekko.dispatch.Envelope;
import org.apache.pekko.dispatch.MailboxType;
import org.apache.pekko.dispatch.MessageQueue;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;
import scala.Option;

/// An unbounded mailbox that counts its messages and their waiting time. This module's reference.conf has one for each [Actor].
@NullMarked
public final class MeteredMailbox implements MailboxType {
    /// The sums of all actors of one kind in this process. Pekko makes mailboxes from its configuration, which can carry no registry.
    @SuppressWarnings("ImmutableEnumChecker")
    public enum Actor {
        COORDINATOR, ALLOCATOR, STORAGE, SERVER;

        private final LongAdder enqueued = new LongAdder();
        private final LongAdder dequeued = new LongAdder();
        private final LongAdder waitNanos = new LongAdder();

        public String label() {
            return name().toLowerCase(Locale.ROOT);
        }

        public double messages() {
            return dequeued.doubleValue();
        }

        public double waitSeconds() {
            return waitNanos.doubleValue() / 1e9;
        }

        public double waitingMessages() {
            // In this order the difference is never negative.
            double taken = messages();
            return enqueued.doubleValue() - taken;
        }
    }

    private record Waiting(Envelope envelope, long sinceNanos) {}

    private final Actor actor;

    /// Pekko calls this constructor.
    public MeteredMailbox(ActorSystem.Settings settings, Config config) {
        actor = config.getEnum(Actor.class, "actor");
    }

    @Override
    public MessageQueue create(Option<ActorRef> owner, Option<ActorSystem> system) {
        return new MeteredQueue();
    }

    private final class MeteredQueue implements MessageQueue {
        private final Queue<Waiting> queue = new ConcurrentLinkedQueue<>();

        @Override
        public void enqueue(ActorRef receiver, Envelope envelope) {
            actor.enqueued.increment();
            queue.add(new Waiting(envelope, System.nanoTime()));
        }

        @Override
        public @Nullable Envelope dequeue() {
            var next = queue.poll();
            if (next == null) {
                return null;
            }
            actor.dequeued.increment();
            actor.waitNanos.add(System.nanoTime() - next.sinceNanos);
            return next.envelope;
        }

        @Override
        public int numberOfMessages() {
            return queue.size();
        }

        @Override
        public boolean hasMessages() {
            return !queue.isEmpty();
        }

        @Override
        public void cleanUp(ActorRef owner, MessageQueue deadLetters) {
            for (var left = dequeue(); left != null; left = dequeue()) {
                deadLetters.enqueue(owner, left);
            }
        }
    }
}
