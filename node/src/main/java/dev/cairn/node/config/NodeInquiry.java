package dev.cairn.node.config;

import dev.cairn.text.Reason;
import dev.cairn.util.Threads;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import org.jspecify.annotations.NullMarked;

/// Looks at nodes that a command has not named. A state directory may be damaged, or lie on a disk that fails or hangs, and that must
/// not stop a command for another volume. So each node is asked on a thread of its own, and a node in trouble is left out from then on.
@NullMarked
public final class NodeInquiry {
    /// Longer than a node may take to answer over HTTP.
    private static final Duration ANSWER_WITHIN = Duration.ofSeconds(12);

    public interface Question<T> {
        /// Empty if the node is of no interest.
        Optional<T> ask(StateDirectory node) throws IOException;
    }

    private final Duration within;
    private final BiConsumer<StateDirectory, String> onTrouble;
    private final Set<StateDirectory> leftOut = new HashSet<>();

    /// @param onTrouble hears once of each node that is left out, with a sentence that says why
    public NodeInquiry(BiConsumer<StateDirectory, String> onTrouble) {
        this(ANSWER_WITHIN, onTrouble);
    }

    NodeInquiry(Duration within, BiConsumer<StateDirectory, String> onTrouble) {
        this.within = within;
        this.onTrouble = onTrouble;
    }

    /// Returns the answers in the order of the nodes.
    public <T> List<T> ask(List<StateDirectory> nodes, Question<T> question) {
        var asked = new LinkedHashMap<StateDirectory, CompletableFuture<Optional<T>>>();
        nodes.stream().distinct().filter(node -> !leftOut.contains(node)).forEach(node -> asked.put(node, start(node, question)));
        Threads.await(CompletableFuture.allOf(asked.values().toArray(CompletableFuture<?>[]::new)), within);
        var answers = new ArrayList<T>();
        asked.forEach((node, answer) -> {
            switch (answer.state()) {
                case SUCCESS -> answer.resultNow().ifPresent(answers::add);
                case FAILED -> leaveOut(node, reason(answer.exceptionNow()));
                case RUNNING, CANCELLED -> leaveOut(node, "no answer within %d s".formatted(within.toSeconds()));
            }
        });
        return answers;
    }

    private static <T> CompletableFuture<Optional<T>> start(StateDirectory node, Question<T> question) {
        return CompletableFuture.supplyAsync(() -> {
            try {
                return question.ask(node);
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }, Threads.each("cairn-inquiry"));
    }

    private static String reason(Throwable failure) {
        return failure instanceof UncheckedIOException wrapped ? Reason.of(wrapped.getCause()) : String.valueOf(failure.getMessage());
    }

    private void leaveOut(StateDirectory node, String why) {
        leftOut.add(node);
        onTrouble.accept(node, "the node in %s cannot be examined: %s".formatted(node.dir(), why));
    }
}
