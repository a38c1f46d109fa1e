package dev.cairn.gateway;

import java.util.Map;
import org.jspecify.annotations.NullMarked;

/// What CTDB's databases hold. A secret and its record share a database, so a recovery replaces them together.
///
/// @param live          the secrets as the servers' own tools see and change them
/// @param recorded      each secret as it was when it got its version. A live one that differs has been changed since
/// @param keyGeneration counts the changes of S3 keys, as gateways of version 0.9 do
@NullMarked
public record SecretStore(Map<CredentialId, String> live, Map<CredentialId, Credential> recorded, long keyGeneration) {
    String liveOf(CredentialId id) {
        return live.getOrDefault(id, "");
    }

    Credential recordOf(CredentialId id) {
        return recorded.getOrDefault(id, Credential.NONE);
    }

    @Override
    public String toString() {
        return recorded.toString();
    }
}
