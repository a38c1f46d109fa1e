package dev.cairn.trees.compare;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.linux.Libcrypto;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.util.SplittableRandom;
import org.junit.jupiter.api.Test;

class ContentDigestTest {
    @Test
    void a_site_with_openssl_has_the_digests_of_a_site_without() {
        byte[] bytes = new byte[5000];
        new SplittableRandom(1).nextBytes(bytes);
        var direct = ByteBuffer.allocateDirect(bytes.length).put(0, bytes);
        assumeTrue(Libcrypto.sha256(MemorySegment.ofBuffer(direct)).isPresent(), "needs libcrypto");
        assertThat(ContentDigest.sha256(direct.position(7))).isEqualTo(ContentDigest.sha256(ByteBuffer.wrap(bytes).position(7)));
    }
}
