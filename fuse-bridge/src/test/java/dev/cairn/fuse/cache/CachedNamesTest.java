package dev.cairn.fuse.cache;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.fuse.wire.CachePolicy;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.SplittableRandom;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

final class CachedNamesTest {
    private static final long DIR = 1024;
    private static final int NAMES_MAX = 8;

    private record Path(long dir, int nr) {
        static Path any(SplittableRandom random) {
            return new Path(DIR * (1 + random.nextInt(3)), random.nextInt(3));
        }

        byte[] name() {
            return new byte[] {(byte) nr};
        }
    }

    private record Dentry(long ino, long untilNanos) {}

    private long nowNanos;
    private final CachedNames cached = new CachedNames(NAMES_MAX, () -> nowNanos);
    private final Map<Path, Long> volume = new HashMap<>();
    private final Map<Path, Dentry> kernel = new HashMap<>();
    private int hits;
    private int notices;

    @Tag("simulation")
    @Test
    void a_path_walk_never_uses_a_name_that_has_changed() {
        var random = new SplittableRandom(Long.getLong("cairn.seed", 1));
        for (long step = 1; step < 200_000; step++) {
            var path = Path.any(random);
            nowNanos += (step % 50 == 0 ? CachedNames.BACKOFF_AFTER_CONFLICT : Duration.ofMillis(random.nextInt(150))).toNanos();
            switch (random.nextInt(10)) {
                case 0 -> {
                    cached.revoked(path.dir, path.dir + DIR - 1);
                    volume.put(path, step);
                }
                // The rename has walked its paths before the latest revocation.
                case 1, 2 -> rename(path, Path.any(random), random.nextBoolean());
                default -> walk(path);
            }
        }
        assertThat(hits).as("walks without a request").isGreaterThan(10_000);
        assertThat(notices).isGreaterThan(1000);
    }

    private void rename(Path from, Path to, boolean exchanges) {
        if (!from.equals(to) && volume.containsKey(from)) {
            move(volume, from, to, exchanges);
            move(kernel, from, to, exchanges);
            cached.renamed(from.dir, from.name(), to.dir, to.name(), exchanges);
        }
    }

    private static <T> void move(Map<Path, T> names, Path from, Path to, boolean exchanges) {
        T target = names.get(to);
        T source = names.get(from);
        names.compute(to, (_, _) -> source);
        names.compute(from, (_, _) -> exchanges ? target : null);
    }

    private void walk(Path path) {
        var suspects = cached.suspects(path.dir);
        if (suspects != null) {
            for (var name : suspects.names()) {
                var where = new Path(name.dir, name.bytes()[0]);
                if (volume.getOrDefault(where, 0L) != name.ino && cached.claim(name)) {
                    kernel.remove(where);
                    cached.forget(name);
                    notices++;
                }
            }
            cached.confirmed(suspects);
        }
        var dentry = kernel.get(path);
        if (dentry != null && dentry.untilNanos > nowNanos) {
            assertThat(volume.get(path)).isEqualTo(dentry.ino);
            hits++;
        } else if (volume.containsKey(path) && cached.admits(path.dir)) {
            cached.given(path.dir, path.name(), volume.get(path));
            kernel.put(path, new Dentry(volume.get(path), nowNanos + CachePolicy.SHARED_NAME_TIMEOUT.toNanos()));
        }
    }

    @Test
    void a_revocation_during_the_comparison_needs_another_one() {
        cached.given(DIR, new byte[1], 7);
        cached.allRevoked();
        var compared = cached.suspects(DIR);
        cached.revoked(DIR, DIR);
        cached.confirmed(compared);
        assertThat(cached.isSuspect(DIR)).isTrue();
        cached.confirmed(cached.suspects(DIR));
        assertThat(cached.isSuspect(DIR)).isFalse();
        assertThat(cached.admits(DIR)).isFalse();
        nowNanos += CachedNames.BACKOFF_AFTER_REVOKE.toNanos();
        assertThat(cached.admits(DIR)).isTrue();
    }

    @Test
    void a_full_table_admits_names_again_when_its_oldest_have_expired() {
        for (byte nr = 0; nr < NAMES_MAX; nr++) {
            cached.given(DIR, new byte[] {nr}, 7);
        }
        assertThat(cached.admits(DIR)).isFalse();
        nowNanos += CachedNames.EXPIRED_AFTER.toNanos();
        assertThat(cached.admits(DIR)).isTrue();
    }

    @Test
    void a_restart_waits_only_for_names_that_the_kernel_may_have() {
        assertThat(cached.suspend()).isZero();
        assertThat(cached.admits(DIR)).isFalse();
        cached.resume();
        assertThat(cached.admits(DIR)).isTrue();
        assertThat(cached.suspend()).isGreaterThan(CachePolicy.SHARED_NAME_TIMEOUT);
    }
}
