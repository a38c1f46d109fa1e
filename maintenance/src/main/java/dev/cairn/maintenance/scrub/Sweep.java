package dev.cairn.maintenance.scrub;

import dev.cairn.filesystem.values.Sizes;
import dev.cairn.proto.ScrubProgress;
import dev.cairn.proto.SweepStep;
import dev.cairn.proto.Swept;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;

/// Divides the reading of one device into short steps, [Window] by window. It changes nothing and judges nothing: a block that
/// does not match may have been freed since the window was collected, so it is only a suspect for the [Inspection].
final class Sweep {
    /// Long against the seek with which a step may begin, and short for a program that shares the disk.
    private static final Duration STEP = Duration.ofMillis(100);
    /// Under a limit of rate, a restart repeats no more than this many steps.
    private static final int WINDOW_STEPS = 100;
    private static final int FILES_PER_STEP = 1024;

    /// Each window passes through these phases in order.
    private enum Phase { COLLECTING, READING, REPORTING_SOUND_FILES, REPORTING_SUSPECTS, COMPLETE }

    final long id;
    private final ScrubView live;
    private final MemorySegment buffer = Arena.ofAuto().allocate(2L * Window.PIECE_BYTES_MAX, Sizes.BLOCK_BYTES);
    private final Map<Integer, Long> outSinceNanos = new HashMap<>();
    private volatile long usedNanos;
    private Window window;
    private ScrubProgress.Builder reached;
    private WindowReader reader;

    Sweep(ScrubView live, long id) {
        this.live = live;
        this.id = id;
        usedNanos = live.nowNanos();
    }

    Duration unusedFor() {
        return Duration.ofNanos(live.nowNanos() - usedNanos);
    }

    synchronized Swept step(SweepStep order, long heapBytesMax) {
        usedNanos = live.nowNanos();
        long untilNanos = usedNanos + STEP.toNanos();
        long bytesMax = order.getBytesMax() > 0 ? Math.min(order.getBytesMax(), Integer.MAX_VALUE) : Integer.MAX_VALUE;
        if (reached == null) {
            reached = order.getDisk().getResume().toBuilder();
            window = new Window(live, order.getDisk(), reached.build(), window);
            reader = new WindowReader(live, window, reached, buffer, outSinceNanos);
        }
        var result = Swept.newBuilder();
        switch (phase()) {
            case COLLECTING -> window.collect(heapBytesMax, bytesMax * WINDOW_STEPS, untilNanos, order.getRereadsChangedFiles());
            case READING -> reader.read(result, order.getSkips(), new WindowReader.Limits(bytesMax, heapBytesMax, untilNanos));
            case REPORTING_SOUND_FILES -> {
                while (!window.files.isEmpty() && result.getSoundCount() < FILES_PER_STEP) {
                    result.addSound(window.files.remove().take());
                }
            }
            case REPORTING_SUSPECTS -> result.addSuspects(window.suspects.remove());
            case COMPLETE -> {
                result.setReached(window.end.setDoneBytes(reached.getDoneBytes()).setAwayBlocks(reached.getAwayBlocks()));
                reached = null;
                return result.setEndsWindow(true).setFinished(window.isLast()).build();
            }
        }
        return result.setReached(reached.setDoneBytes(reached.getDoneBytes() + result.getShareBytes())).build();
    }

    private Phase phase() {
        if (!window.isFull()) {
            return Phase.COLLECTING;
        }
        if (reader.hasNext()) {
            return Phase.READING;
        }
        if (!window.files.isEmpty()) {
            return Phase.REPORTING_SOUND_FILES;
        }
        return window.suspects.isEmpty() ? Phase.COMPLETE : Phase.REPORTING_SUSPECTS;
    }
}
