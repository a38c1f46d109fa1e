package dev.cairn.gateway;

import java.util.Optional;
import org.jspecify.annotations.NullMarked;

/// The secret of an SMB user: the line of smbpasswd(5) without the uid, which differs on a machine that lacks the account.
///
/// @param user  in Samba's spelling
/// @param rest  the hashes, the flags and the time of the last change
@NullMarked
public record SmbPassword(String user, String rest) {
    /// Empty for a line that has no password.
    public static Optional<SmbPassword> ofLine(String line) {
        var fields = line.split(":", 3);
        return fields.length == 3 && fields[1].matches("-?\\d+") ? Optional.of(new SmbPassword(fields[0], fields[2])) : Optional.empty();
    }

    public static SmbPassword ofSecret(String secret) {
        var fields = secret.split(":", 2);
        return new SmbPassword(fields[0], fields.length == 2 ? fields[1] : "");
    }

    public String secret() {
        return user + ":" + rest;
    }

    public String line(int uid) {
        return user + ":" + Integer.toUnsignedString(uid) + ":" + rest + "\n";
    }

    boolean isDisabled() {
        return rest.matches(".*\\[[^]]*D.*");
    }

    @Override
    public String toString() {
        return user;
    }
}
