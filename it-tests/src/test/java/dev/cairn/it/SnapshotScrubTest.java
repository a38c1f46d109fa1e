package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.maintenance.scrub.SteppedScrub;
import dev.cairn.proto.Farewell;
import dev.cairn.proto.ServerRequest;
import dev.cairn.transaction.mount.MountEvent;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// A scrub of blocks that only a snapshot has.
@Tag("slow")
class SnapshotScrubTest extends OnTwoMounts {
    @Test
    void it_goes_on_in_large_steps_after_its_mount_was_given_up() throws Exception {
        TestVolume.shell("head -c 8M /dev/urandom > '" + a + "/f'").orFail();
        cairn(a, "snapshot", "create", "then").orFail();
        TestVolume.shell("cd '" + a + "'; : > f; sync f").orFail();
        var client = mounts.b.client;
        var scrub = new SteppedScrub(client);
        while (scrub.progress().getSnapshot() == 0 || scrub.progress().getOffset() == 0) assertThat(scrub.step()).isTrue();

        // The server forgets the mount, which finds that out with its next request.
        long rid = client.status().rid();
        client.submit(new MountEvent.Ask(ServerRequest.newBuilder().setFarewell(Farewell.getDefaultInstance()).build(), _ -> {}));
        Scratch.await(Duration.ofMinutes(1), "a new registration", () -> client.status().rid() != rid && client.status().serving());

        long before = scrub.progress().getDoneBytes();
        int steps = 0;
        while (scrub.step()) steps++;
        assertThat(steps).isLessThan(20);
        assertThat(scrub.progress().getDoneBytes() - before).isEqualTo(7 << 20);
        assertThat(scrub.found).isEmpty();
    }
}
