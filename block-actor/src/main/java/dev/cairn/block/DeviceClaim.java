package dev.cairn.block;

import dev.cairn.linux.ProcFiles;
import dev.cairn.util.Worker;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.Optional;
import java.util.UUID;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Keeps a second machine from using the block devices of a volume with one slot, as the multiple mount protection of ext4 does. A
/// [DeviceLock] cannot, because it holds on one machine only.
///
/// The holder renews a [LabelNote] at a fixed interval. Another machine that finds the note watches it for [#SILENT_INTERVALS]
/// intervals, and takes over only if it stays the same. A holder that has missed its renewals looks at the note before its next
/// write. The content of the note, big-endian:
///
///      0  u64  place     a hash of the machine's boot id and the device's number
///      8  u64  holder    random for each opening; 0: released
///     16  u64  renewals
///     24       host      the machine's name, 64 bytes of UTF-8 padded with zeros
final class DeviceClaim implements AutoCloseable {
    static final Duration INTERVAL = Duration.ofSeconds(2);

    private static final Logger LOG = LoggerFactory.getLogger(DeviceClaim.class);
    private static final int VALID_INTERVALS = 2;
    private static final int SILENT_INTERVALS = 4;
    /// Two machines that have both found the devices free write within this part of an interval, and then one sees the other.
    private static final int RACE_PART = 20;
    private static final int HOST_BYTES = 64;

    /// One way of one running machine to the device. A lock on the device proves that nobody else uses this way.
    record Place(long hash, String host) {
        static Place of(LocalDevice device) throws DeviceException {
            try {
                var way = Files.readString(Path.of("/proc/sys/kernel/random/boot_id")) + device.stat().deviceNumber();
                return new Place(UUID.nameUUIDFromBytes(way.getBytes(StandardCharsets.UTF_8)).getLeastSignificantBits(),
                        ProcFiles.hostName());
            } catch (IOException e) {
                throw new DeviceException("%s: cannot be claimed without /proc: %s".formatted(device.name(), e.getMessage()), e);
            }
        }
    }

    private record Note(Place place, long holder, long renewals) {}

    private final BlockDevice device;
    private final long fsid;
    private final Place place;
    private final Duration interval;
    private final long holder = new SecureRandom().nextLong() | 1;
    private final Worker renewer;
    private volatile long validUntilNanos = System.nanoTime();
    private long renewals;
    private String lost;

    private DeviceClaim(BlockDevice device, long fsid, Place place, Duration interval) {
        this.device = device;
        this.fsid = fsid;
        this.place = place;
        this.interval = interval;
        renewer = new Worker("claim", interval, this::renew);
    }

    /// Blocks for several intervals if another machine has not released the devices.
    ///
    /// @throws DeviceInUseException if that machine is still using them
    static DeviceClaim take(BlockDevice device, long fsid, Place place, Duration interval) throws DeviceException {
        var claim = new DeviceClaim(device, fsid, place, interval);
        claim.awaitSilence();
        claim.write(claim.holder);
        claim.pause(interval.dividedBy(RACE_PART));
        claim.renew();
        claim.renewer.startAfter(interval);
        return claim;
    }

    /// Whether somebody has claimed the device and not released it.
    static boolean isHeld(BlockDevice device, long fsid) {
        return new DeviceClaim(device, fsid, null, INTERVAL).readOrNothing().filter(note -> note.holder != 0).isPresent();
    }

    private void awaitSilence() throws DeviceException {
        var found = readOrNothing();
        if (found.isEmpty() || found.get().holder == 0 || found.get().place.hash == place.hash) {
            return;
        }
        LOG.info("{}: {} has not released the volume; waiting to see whether it still uses it", device.name(), found.get().place.host);
        for (int waited = 0; waited < SILENT_INTERVALS; waited++) {
            pause(interval);
            var now = read();
            if (!now.equals(found)) {
                throw new DeviceInUseException(inUseBy(now.orElse(found.get())));
            }
        }
    }

    private String inUseBy(Note other) {
        return "%s: is in use on %s, and a volume with one quorum slot has one node; stop that node first, or mount over the network"
                .formatted(device.name(), other.place.host);
    }

    private void pause(Duration time) throws DeviceException {
        try {
            Thread.sleep(time);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new DeviceException(device.name() + ": the wait for the devices was interrupted", e);
        }
    }

    /// To be called before each write to the volume's devices.
    void check() throws DeviceException {
        // The renewal's own write passes here, too.
        if (System.nanoTime() - validUntilNanos > 0 && !Thread.holdsLock(this)) {
            renew();
        }
        if (renewer.isClosed()) {
            throw new DeviceException(device.name() + ": this node has released the volume, and writes no more");
        }
    }

    private synchronized void renew() throws DeviceException {
        if (renewer.isClosed()) {
            return;
        }
        long beganNanos = System.nanoTime();
        if (lost == null) {
            // Nobody can have taken over while the claim is valid.
            var note = beganNanos - validUntilNanos < 0 ? readOrNothing() : read();
            lost = note.filter(found -> found.holder != holder).map(this::inUseBy).orElse(null);
        }
        if (lost != null) {
            validUntilNanos = beganNanos;
            throw new DeviceInUseException(lost);
        }
        write(holder);
        validUntilNanos = beganNanos + VALID_INTERVALS * interval.toNanos();
    }

    private Optional<Note> read() throws DeviceException {
        return LabelNote.CLAIM.read(device, fsid).map(DeviceClaim::decode);
    }

    // Writing a bad sector usually mends it.
    private Optional<Note> readOrNothing() {
        try {
            return read();
        } catch (DeviceException e) {
            LOG.warn("the claim of the devices cannot be read, and is written anew: {}", e.getMessage());
            return Optional.empty();
        }
    }

    private static Note decode(ByteBuffer content) {
        long hash = content.getLong();
        long holder = content.getLong();
        long renewals = content.getLong();
        var host = StandardCharsets.UTF_8.decode(content.limit(content.position() + HOST_BYTES)).toString();
        return new Note(new Place(hash, host.replaceAll("\\p{Cntrl}", "")), holder, renewals);
    }

    private synchronized void write(long as) throws DeviceException {
        var host = place.host.getBytes(StandardCharsets.UTF_8);
        LabelNote.CLAIM.write(device, fsid, LabelNote.content().putLong(place.hash).putLong(as).putLong(++renewals)
                .put(host, 0, Math.min(host.length, HOST_BYTES)));
        // A read past the page cache first sends this one page to the device. A flush would wait for all others as well.
        read();
    }

    @Override
    public synchronized void close() {
        if (renewer.isClosed()) {
            return;
        }
        try {
            renew();
            // A write that begins from now on waits for the release, and is refused.
            validUntilNanos = System.nanoTime() - 1;
            write(0);
        } catch (DeviceException e) {
            LOG.warn("the devices are not marked as released: {}", e.getMessage());
        } finally {
            renewer.close();
        }
    }
}
