package dev.cairn.quorum.state;

import dev.cairn.link.ReaderFilter;
import dev.cairn.proto.ClientKeyRecord;
import dev.cairn.proto.ClientKeys;
import dev.cairn.proto.ClientKeysChanged;
import java.util.Collection;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.NullMarked;

/// The ids and names of the volume's client keys, part of [ServerState]. It holds nothing secret.
@NullMarked
public final class ClientKeyTable {
    /// By the first rid that belongs to the key, the oldest key first.
    private final Map<Long, ClientKeyRecord> keys = new LinkedHashMap<>();
    private long version;

    ClientKeyTable(ClientKeys stored) {
        stored.getKeysList().forEach(this::add);
        version = stored.getVersion();
    }

    private void add(ClientKeyRecord key) {
        keys.put(ReaderFilter.rid(key.getId(), 0), key);
    }

    void apply(ClientKeysChanged change, long eventNr) {
        keys.values().removeIf(key -> change.getRevokedIdsList().contains(key.getId()));
        if (change.hasAdded()) {
            add(change.getAdded());
        }
        version = eventNr;
    }

    /// The event that has changed the table last, or 0.
    public long version() {
        return version;
    }

    public Collection<ClientKeyRecord> all() {
        return Collections.unmodifiableCollection(keys.values());
    }

    public List<String> names() {
        return keys.values().stream().map(ClientKeyRecord::getName).sorted().toList();
    }

    /// The key to which this rid belongs.
    public Optional<ClientKeyRecord> ofRid(long rid) {
        return Optional.ofNullable(keys.get(ReaderFilter.rid(rid, 0)));
    }

    public Optional<ClientKeyRecord> named(String name) {
        return keys.values().stream().filter(key -> key.getName().equals(name)).findFirst();
    }

    public ClientKeys toMessage() {
        return ClientKeys.newBuilder().setVersion(version).addAllKeys(keys.values()).build();
    }
}
