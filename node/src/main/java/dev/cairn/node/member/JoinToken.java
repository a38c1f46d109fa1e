package dev.cairn.node.member;

import dev.cairn.block.QuorumSlot;
import dev.cairn.link.Secret;
import dev.cairn.text.ConfigText;
import dev.cairn.util.Crc;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.Base64;
import java.util.HexFormat;

/// What a machine needs to join: whom to ask, and a key that both sides prove to each other. It does not hold the volume's secret.
/// The text is `cairn1.` and these bytes in URL-safe Base64, big-endian:
///
///     u64 fsid | u64 id | 16 bytes key | u16 port | 4 or 16 bytes address | u32 CRC32C of all before
///
/// @param inviter its number means nothing
public record JoinToken(long fsid, long id, Secret key, QuorumSlot inviter) {
    private static final String PREFIX = "cairn1.";

    /// @throws IllegalArgumentException saying in words what is wrong
    public static JoinToken parse(String pasted) {
        var text = ConfigText.withoutSpace(pasted);
        try {
            var bytes = Base64.getUrlDecoder().decode(text.startsWith(PREFIX) ? text.substring(PREFIX.length()) : "");
            var in = ByteBuffer.wrap(bytes);
            long fsid = in.getLong();
            long id = in.getLong();
            var key = new byte[Secret.BYTES_MIN];
            int port = Short.toUnsignedInt(in.get(key).getShort());
            var address = new byte[Math.max(0, in.remaining() - Integer.BYTES)];
            if (in.get(address).getInt() != Crc.of(bytes, 0, bytes.length - Integer.BYTES)) {
                throw new IllegalArgumentException("its checksum is wrong");
            }
            return new JoinToken(fsid, id, new Secret(key), new QuorumSlot(0, InetAddress.getByAddress(address).getHostAddress(), port));
        } catch (IllegalArgumentException | BufferUnderflowException | UnknownHostException e) {
            throw new IllegalArgumentException("that is no token, or not all of one; copy the line that 'cairn invite DIR' prints", e);
        }
    }

    public String text() {
        var address = InetAddress.ofLiteral(inviter.address()).getAddress();
        var out = ByteBuffer.allocate(64).putLong(fsid).putLong(id).put(HexFormat.of().parseHex(key.toHex()))
                .putShort((short) inviter.port())
                .put(address);
        out.putInt(Crc.of(out.array(), 0, out.position()));
        return PREFIX + Base64.getUrlEncoder().withoutPadding().encodeToString(Arrays.copyOf(out.array(), out.position()));
    }
}
