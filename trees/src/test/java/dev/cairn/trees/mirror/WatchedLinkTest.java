package dev.cairn.trees.mirror;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.proto.MirrorFrame;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.PipedInputStream;
import java.io.PipedOutputStream;
import java.time.Duration;
import org.junit.jupiter.api.Test;

class WatchedLinkTest {
    private record Link(InputStream input, OutputStream output) implements SourceLink {
        @Override
        public void close() throws IOException {
            output.close();
        }
    }

    @Test
    void a_silent_source_ends_the_read_with_a_message() throws IOException {
        var source = new PipedOutputStream();
        try (var link = new WatchedLink(new Link(new PipedInputStream(source), source))) {
            var in = new FrameReader(link.input());
            new FrameWriter(source).sendEnd();
            assertThat(in.expect(MirrorFrame.BodyCase.END).getEnd()).isTrue();
            link.limitSilence(Duration.ofMillis(20));
            assertThatThrownBy(() -> in.expect(MirrorFrame.BodyCase.END)).hasMessageContaining("the source has not answered");
        }
    }

    @Test
    void keepalives_are_passed_over_unless_the_wait_is_limited() throws IOException {
        var bytes = new ByteArrayOutputStream();
        var out = new FrameWriter(bytes);
        for (int round = 0; round < 2; round++) {
            out.write(MirrorFrame.newBuilder().setKeepalive(true));
            out.sendEnd();
        }
        var in = new FrameReader(new ByteArrayInputStream(bytes.toByteArray()));
        assertThat(in.expect(MirrorFrame.BodyCase.END).getEnd()).isTrue();
        in.limitWait(Duration.ofNanos(1));
        assertThatThrownBy(() -> in.expect(MirrorFrame.BodyCase.END)).hasMessageContaining("has read nothing");
    }
}
