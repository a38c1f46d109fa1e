package dev.cairn.quorum.server.core;

import dev.cairn.block.Formats;
import dev.cairn.link.ReaderFilter;
import dev.cairn.proto.ClientKeyRecord;
import dev.cairn.proto.ClientKeysChanged;
import dev.cairn.proto.ClientLink;
import dev.cairn.proto.ClientRow;
import dev.cairn.proto.ClientsReport;
import dev.cairn.proto.ManageClients;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.ServerState;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.NullMarked;

/// Adds, lists and revokes client keys, and knows from where each is in use. docs/design/client-keys.md has the design.
@NullMarked
final class ClientKeyDesk {
    static final int KEYS_MAX = 1024;
    private static final Pattern NAME = Pattern.compile("[A-Za-z0-9][A-Za-z0-9_.-]{0,62}");
    /// A node reports its readers' links each second.
    private static final Duration LINK_SHOWN_FOR = Duration.ofSeconds(3);

    private final ServerState state;
    private final ReaderDesk readers;
    private final Map<ClientLink, Long> reportedNanos = new HashMap<>();

    ClientKeyDesk(ServerState state, ReaderDesk readers) {
        this.state = state;
        this.readers = readers;
    }

    void manage(DecisionDraft draft, ServerRequest request, long unixSeconds, long nowNanos) {
        var order = request.getManageClients();
        var keys = state.clientKeys();
        var refusal = order.hasAdd() ? againstAdding(order) : againstRevoking(order.getRevoke());
        if (refusal.isPresent()) {
            draft.invalid(request, refusal.get());
            return;
        }
        var change = ClientKeysChanged.newBuilder();
        keys.all().stream().filter(key -> key.getName().equals(order.getRevoke()) || hasEnded(key, order))
                .forEach(key -> change.addRevokedIds(key.getId()));
        if (order.hasAdd() && keys.ofRid(order.getAdd().getId()).isEmpty()) {
            change.setAdded(order.getAdd().toBuilder().setCreatedSec(unixSeconds).setSecretId(order.getSecretId()));
        }
        if (change.hasAdded() || change.getRevokedIdsCount() > 0) {
            // Older versions need a body that they know, and this one changes nothing.
            draft.emit(ServerEvent.newBuilder().setClientKeys(change)
                    .setSeqsReserved(ServerEvent.SeqsReserved.newBuilder().setEnd(state.seqEnd())));
        }
        order.getLinksList().forEach(link -> reportedNanos.put(link, nowNanos));
        var report = ClientsReport.newBuilder();
        if (!order.hasKnownVersion()) {
            report.addAllClients(rows());
        } else if (order.getKnownVersion() == keys.version()) {
            report.getTableBuilder().setVersion(keys.version());
        } else {
            report.setTable(keys.toMessage());
        }
        draft.reply(request, ServerReply.newBuilder().setClientsReport(report));
    }

    private static boolean hasEnded(ClientKeyRecord key, ManageClients order) {
        return order.getSecretId() != 0 && key.getSecretId() != order.getSecretId();
    }

    private Optional<String> againstAdding(ManageClients order) {
        var key = order.getAdd();
        var keys = state.clientKeys();
        if (state.format() < Formats.V4) {
            return Optional.of("client keys need format 4: run 'cairn upgrade DIR' first");
        }
        if (state.geometry().getExclusive()) {
            return Optional.of("the volume was made for one mount at a time, so it has no use for client keys; "
                    + "'cairn up --listen ADDR DIR' makes it a cluster");
        }
        if (!NAME.matcher(key.getName()).matches()) {
            return Optional.of("a key's name has up to 63 letters, digits and _.- and begins with a letter or a digit");
        }
        if (keys.ofRid(key.getId()).filter(known -> known.getId() == key.getId() && known.getName().equals(key.getName())).isPresent()) {
            return Optional.empty();
        }
        if (keys.named(key.getName()).filter(known -> !hasEnded(known, order)).isPresent()) {
            return Optional.of("the key %1$s exists already; choose another name, or first run 'cairn client revoke %1$s DIR'"
                    .formatted(key.getName()));
        }
        if (keys.all().stream().filter(known -> !hasEnded(known, order)).count() >= KEYS_MAX) {
            return Optional.of("the volume has " + KEYS_MAX + " client keys; revoke one first");
        }
        long firstRid = ReaderFilter.rid(key.getId(), 0);
        boolean isTaken = firstRid == 0 || keys.ofRid(firstRid).isPresent()
                || state.mounts().keySet().stream().anyMatch(rid -> ReaderFilter.rid(rid, 0) == firstRid);
        return isTaken ? Optional.of("the key's random id is in use; repeat the command") : Optional.empty();
    }

    private Optional<String> againstRevoking(String name) {
        return name.isEmpty() || state.clientKeys().named(name).isPresent() ? Optional.empty()
                : Optional.of("the volume has no key " + name + "; 'cairn client list DIR' shows those that are valid");
    }

    void tick(long nowNanos) {
        reportedNanos.values().removeIf(reported -> nowNanos - reported > LINK_SHOWN_FOR.toNanos());
    }

    List<ClientRow> rows() {
        var addresses = reportedNanos.keySet().stream()
                .collect(Collectors.groupingBy(ClientLink::getKeyId, Collectors.mapping(ClientLink::getAddress, Collectors.toList())));
        var nodes = state.mounts().values().stream().filter(mount -> mount.isReader).collect(Collectors.groupingBy(
                mount -> ReaderFilter.rid(mount.rid, 0),
                Collectors.mapping(mount -> ReaderFilter.ownNodeId(mount.nodeId), Collectors.toList())));
        return state.clientKeys().all().stream().sorted(Comparator.comparing(ClientKeyRecord::getName))
                .map(key -> ClientRow.newBuilder().setName(key.getName()).setAccess("read-only").setCreatedSec(key.getCreatedSec())
                        .addAllAddresses(addresses.getOrDefault(key.getId(), List.of()).stream().sorted().toList())
                        .addAllNodes(nodes.getOrDefault(ReaderFilter.rid(key.getId(), 0), List.of()).stream().distinct().sorted().toList())
                        .setEvictions(readers.evictions(key.getId())).build())
                .toList();
    }
}
