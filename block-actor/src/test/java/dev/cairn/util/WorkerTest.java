package dev.cairn.util;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

class WorkerTest {
    private static final Duration LONG = Duration.ofMinutes(1);
    private static final Poll SOON = new Poll(LONG, Duration.ofMillis(1));

    private final AtomicInteger steps = new AtomicInteger();
    private volatile boolean broken = true;

    private void step() throws IOException {
        steps.incrementAndGet();
        if (broken) {
            throw new IOException("no disk");
        }
    }

    @Test
    void aStepThatThrowsIsRepeated() {
        try (var worker = new Worker("retrying", Duration.ofMillis(1), Duration.ofDays(1), this::step)) {
            worker.start();
            assertThat(SOON.until(() -> steps.get() > 3)).isTrue();
            assertThat(worker.status().state()).isEqualTo(Worker.State.RETRYING);
        }
    }

    @Test
    void aWorkerHasFailedWhenItsRetriesAreOverAndRecoversWithItsCause() {
        try (var worker = new Worker("failing", Duration.ofDays(1), Duration.ZERO, this::step)) {
            worker.start();
            assertThat(SOON.until(() -> worker.status().state() == Worker.State.FAILED)).isTrue();
            assertThat(worker.status().failure()).hasValue("no disk");
            broken = false;
            worker.wake();
            assertThat(SOON.until(() -> worker.status().state() == Worker.State.IDLE)).isTrue();
        }
    }

    @Test
    void aClosedWorkerIsListedUntilItsStepHasEnded() {
        var release = new CountDownLatch(1);
        var worker = new Worker("hanging", Duration.ofDays(1), () -> {
            steps.incrementAndGet();
            release.await();
        });
        worker.start();
        assertThat(SOON.until(() -> steps.get() > 0)).isTrue();
        assertThat(worker.status().state()).isEqualTo(Worker.State.BUSY);
        assertThat(worker.close(Duration.ofMillis(5))).isFalse();
        assertThat(Worker.all()).extracting(Worker.Status::name).contains("hanging");
        release.countDown();
        assertThat(worker.close(LONG)).isTrue();
        assertThat(Worker.all()).extracting(Worker.Status::name).doesNotContain("hanging");
    }

    @Test
    void aPollWhoseTimeIsOverStillMakesOneAttempt() {
        assertThat(new Poll(Duration.ZERO, LONG).until(steps::incrementAndGet, _ -> false)).isEqualTo(1);
    }
}
