package dev.cairn.replication.io;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.replication.map.Code;
import dev.cairn.replication.map.Copy;
import java.lang.foreign.MemorySegment;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HexFormat;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class ReedSolomonTest {
    private final byte[] blocks = new byte[2 * 4096];

    ReedSolomonTest() {
        IntStream.range(0, blocks.length).forEach(i -> blocks[i] = (byte) ((2654435761L * i * i) >> 13));
    }

    private byte[] fragments(int k, int index) {
        var fragments = new byte[blocks.length / k];
        ReedSolomon.encode(k, index, MemorySegment.ofArray(blocks), MemorySegment.ofArray(fragments));
        return fragments;
    }

    /// The digests are those of the output of ISA-L 2.30: `gf_gen_rs_matrix`, `ec_init_tables`, and `ec_encode_data` for each block.
    @ParameterizedTest
    @CsvSource({
        "2, 2, 2e64b014d44c71ed243af158596b85212bc8b3e67fc99f0ceddd545be7e00aab",
        "2, 3, 1c2a15541e70658c8935d81baec799e6f6e609f858f5987085dce5cbcb333e30",
        "2, 4, e7a6921aa32d31b18362fa5c844efc01f1da9778203af8212f87022d67f0f096",
        "4, 4, ee42088590a889c5a87fe61d8223f6946aa3195b902aa6d21a36c52055aeb674",
        "4, 5, 9ccf1d7d6893de40bb0deb53909a362c2e3a712a556950543bf7a40f91ff20c0",
        "4, 6, 22bb7c3ad46b101e832fbc4577184e4741dd0b2896e1ff89f6a6b7fa8638e9b0",
        "8, 8, 26c2819f56ea96f0d1747021abe7173319bd2641a2af537339ef2695edb3cc73",
        "8, 9, 358c62ac3ed9729a3585cb4ca89f1749edbd075d44b7a68c3f1d6a2bc7cf37ff",
        "8, 10, a14fc134f1e005882631181d7841163da1ef6fcf6e77406b1bab959c16c92164",
    })
    void parity_has_the_bytes_that_isa_l_gives(int k, int index, String sha256) throws NoSuchAlgorithmException {
        assertThat(HexFormat.of().formatHex(MessageDigest.getInstance("SHA-256").digest(fragments(k, index)))).isEqualTo(sha256);
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 2, 4, 8})
    void any_k_fragments_in_any_order_give_the_blocks(int k) {
        int width = k + Code.M_MAX;
        IntStream.range(0, 1 << width).filter(kept -> Integer.bitCount(kept) == k).forEach(kept -> {
            var copies = new ArrayList<>(IntStream.range(0, width).filter(index -> (kept & (1 << index)) != 0)
                    .mapToObj(index -> new Copy(Role.DATA, index, 0, k, index)).toList());
            Collections.shuffle(copies, new Random(kept));
            var decoded = new byte[blocks.length];
            ReedSolomon.decode(copies, copies.stream().map(copy -> MemorySegment.ofArray(fragments(k, copy.index()))).toList(),
                    MemorySegment.ofArray(decoded));
            assertThat(decoded).as("from %s", copies).isEqualTo(blocks);
        });
    }
}
