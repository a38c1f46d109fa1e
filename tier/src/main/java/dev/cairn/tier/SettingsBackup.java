package dev.cairn.tier;

import dev.cairn.proto.VolumeSettings;
import dev.cairn.text.Json;
import dev.cairn.text.Reason;
import dev.cairn.tier.store.ObjectStore;
import dev.cairn.tier.store.ObjectStore.StoredObject;
import dev.cairn.tier.store.StoreException;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.zip.GZIPInputStream;
import java.util.zip.GZIPOutputStream;
import org.jspecify.annotations.NullMarked;

/// Keeps the tier's policy, the quotas, the snapshot schedule and its guard in the store. Each change is a new object, so a restore of
/// an earlier time finds the settings of that time.
@NullMarked
public final class SettingsBackup {
    private static final int FORMAT = 1;
    private static final int OBJECTS_KEPT = 100;
    private static final int BYTES_MAX = 64 << 20;
    private static final long CHECK_SECONDS = Duration.ofDays(1).toSeconds();

    private final TierContext context;
    private VolumeSettings saved = VolumeSettings.getDefaultInstance();
    private long savedSeconds;

    public SettingsBackup(TierContext context) {
        this.context = context;
    }

    /// The other settings say where files go and which program gives credentials, so no store may supply them.
    public static boolean isPortable(String name) {
        return name.matches("(copy|release|verify|history|deleted)\\.[a-z-]+|bucket\\.(compression|retrieval)");
    }

    /// A refusal of the store becomes the agent's trouble, and holds up no other work.
    public void save(Policy policy, Duration keepDeleted) throws IOException {
        var history = context.history().get();
        var snapshots = context.volume().snapshots();
        var settings = VolumeSettings.newBuilder().setFormat(FORMAT).setHistoryKeepSec(history.keep().toSeconds())
                .setDeletedKeepSec(keepDeleted.toSeconds()).addAllQuotas(context.volume().quotas())
                .setSchedule(snapshots.getSchedule()).setGuardDays(snapshots.getGuard().getDays())
                .setLockedUntilSec(history.locks() ? history.lockedUntil(context.clock().instant()).getEpochSecond() : 0);
        policy.settings().forEach((name, setting) -> {
            if (isPortable(name) && policy.isWritten(name)) {
                settings.addPolicyBuilder().setName(name).setJson(setting.json());
            }
        });
        try {
            if (!settings.build().equals(saved) || Math.abs(context.nowSeconds() - savedSeconds) >= CHECK_SECONDS) {
                store(settings.build(), history.isCompliance());
                saved = settings.build();
                savedSeconds = context.nowSeconds();
            }
            context.status().works(AgentStatus.Task.SETTINGS);
        } catch (StoreException e) {
            context.status().fails(AgentStatus.Task.SETTINGS, "the volume's settings are not safe in the store: " + e.getMessage());
        }
    }

    private void store(VolumeSettings settings, boolean compliance) throws IOException {
        var store = context.store();
        var volume = context.volume().id();
        var objects = list(store, volume);
        var key = objects.isEmpty() ? prefix(volume) + 0 : objects.getLast().key();
        if (objects.isEmpty() || !has(key, settings)) {
            key = prefix(volume) + (number(key) + 1);
            var bytes = new ByteArrayOutputStream();
            try (var out = new GZIPOutputStream(bytes)) {
                out.write(Json.sparse(settings).getBytes(StandardCharsets.UTF_8));
            }
            store.put(key, ObjectStore.Contents.of(bytes.toByteArray()));
        }
        if (settings.getLockedUntilSec() != 0 && store.hasObjectLock()) {
            store.retain(key, Instant.ofEpochSecond(settings.getLockedUntilSec()), compliance);
        }
        try {
            if (objects.size() > OBJECTS_KEPT) {
                store.delete(objects.reversed().stream().skip(OBJECTS_KEPT).map(StoredObject::key).toList());
            }
        } catch (StoreException e) {
            // Credentials that may not delete are usual in archives.
            if (e.kind() != StoreException.Kind.DENIED) {
                throw e;
            }
        }
    }

    /// An object that is damaged or cold gets a successor.
    private boolean has(String key, VolumeSettings settings) throws IOException {
        try {
            return read(context.store(), key).equals(settings);
        } catch (IOException e) {
            if (e instanceof StoreException trouble && trouble.mayWorkLater() && trouble.kind() != StoreException.Kind.COLD) {
                throw e;
            }
            return false;
        }
    }

    /// The settings that a volume had at a time, or else its oldest. Agents before version 0.5 have stored none.
    public static Optional<VolumeSettings> find(ObjectStore store, String volume, long atMillis) throws IOException {
        var objects = list(store, volume);
        return objects.isEmpty() ? Optional.empty() : Optional.of(read(store, objects.reversed().stream()
                .filter(object -> object.stored().toEpochMilli() <= atMillis).findFirst().orElse(objects.getFirst()).key()));
    }

    /// The oldest first.
    public static List<StoredObject> list(ObjectStore store, String volume) throws StoreException {
        var objects = new ArrayList<StoredObject>();
        store.list(prefix(volume), objects::add);
        return objects.stream().filter(object -> object.key().matches(".*/[0-9]{1,18}"))
                .sorted(Comparator.comparingLong(object -> number(object.key()))).toList();
    }

    private static VolumeSettings read(ObjectStore store, String key) throws IOException {
        var bytes = new byte[Math.clamp(store.size(key), 1, BYTES_MAX)];
        store.read(key, 0, MemorySegment.ofArray(bytes));
        try (var in = new GZIPInputStream(new ByteArrayInputStream(bytes))) {
            var settings = Json.read(new String(in.readNBytes(BYTES_MAX), StandardCharsets.UTF_8), VolumeSettings.newBuilder()).build();
            if (settings.getFormat() != FORMAT) {
                throw new IOException("it has format " + settings.getFormat() + ": use a newer version of Cairn");
            }
            return settings;
        } catch (IOException e) {
            throw new IOException(store + "/" + key + " cannot be read: " + Reason.of(e), e);
        }
    }

    private static String prefix(String volume) {
        return "settings/" + volume + "/";
    }

    private static long number(String key) {
        return Long.parseLong(key.substring(key.lastIndexOf('/') + 1));
    }
}
