package dev.cairn.quorum.journal;

import dev.cairn.link.Secret;
import dev.cairn.link.SlotTls;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.client.RaftClientConfigKeys;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.grpc.GrpcTlsConfig;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.thirdparty.io.netty.handler.ssl.OpenSsl;
import org.apache.ratis.thirdparty.io.netty.handler.ssl.SslProvider;
import org.apache.ratis.util.SizeInBytes;
import org.apache.ratis.util.TimeDuration;

/// Ratis' settings, each with its reason. None is an operator's business: what they trade is known here.
final class JournalTuning {
    private JournalTuning() {}

    static RaftProperties properties(Journal.Settings settings, boolean mayStandForElection) {
        var properties = new RaftProperties();
        RaftServerConfigKeys.setStorageDir(properties, List.of(RaftFiles.directory(settings.directory(), settings.slot()).toFile()));

        RaftConfigKeys.Rpc.setType(properties, new JournalTransport());
        var self = settings.slot();
        // Not on every address of the machine: it may have several slots.
        GrpcConfigKeys.Server.setHost(properties, self.address());
        GrpcConfigKeys.Server.setPort(properties, self.journalPort());
        // A leader's death hides behind the cluster's own detection, which is slower; lower values suspect busy peers.
        RaftServerConfigKeys.Rpc.setFirstElectionTimeoutMin(properties, mayStandForElection ? millis(50) : days(10));
        RaftServerConfigKeys.Rpc.setFirstElectionTimeoutMax(properties, mayStandForElection ? millis(300) : days(11));
        RaftServerConfigKeys.Rpc.setTimeoutMin(properties, millis(500));
        RaftServerConfigKeys.Rpc.setTimeoutMax(properties, millis(1000));
        // A vote or an entry waits for the other slot's disk. ElectionTimeouts stretches the times above while that is slow.
        RaftServerConfigKeys.Rpc.setRequestTimeout(properties, millis(30_000));
        // A leader that has lost the others for a moment, or was paused for so long, steps down, and by default it stays away from elections for
        // 10 s. Where only it has the latest entries, nobody leads meanwhile.
        RaftServerConfigKeys.LeaderElection.setLeaderStepDownWaitTime(properties, millis(1000));
        // After such a pause Ratis would close the peer for good. Epochs and terms make a late one harmless.
        RaftServerConfigKeys.setCloseThreshold(properties, days(3650));

        // Disk: SlotPeer asks for an image when the log has grown; purging drops whole segments before it, so these are
        // small. Ratis' own trigger is left for the image at a clean stop only, which makes the next start fast.
        RaftServerConfigKeys.Snapshot.setAutoTriggerEnabled(properties, true);
        RaftServerConfigKeys.Snapshot.setAutoTriggerThreshold(properties, Long.MAX_VALUE);
        RaftServerConfigKeys.Snapshot.setTriggerWhenStopEnabled(properties, true);
        RaftServerConfigKeys.Snapshot.setCreationGap(properties, 1);
        RaftServerConfigKeys.Snapshot.setRetentionFileNum(properties, 1);
        RaftServerConfigKeys.Log.setPurgeGap(properties, 1);
        RaftServerConfigKeys.Log.setPurgeUptoSnapshotIndex(properties, true);
        RaftServerConfigKeys.Log.setSegmentSizeMax(properties, SizeInBytes.valueOf(4L << 20));
        RaftServerConfigKeys.Log.setPreallocatedSize(properties, SizeInBytes.valueOf(1L << 20));

        // No heartbeat passes between the chunks of an image, so each has to arrive within the shortest election timeout. Otherwise a
        // leader that needs this follower for its majority steps down, and the transfer begins anew. This size takes 0.2 s at 10 Mbit/s.
        RaftServerConfigKeys.Log.Appender.setSnapshotChunkSizeMax(properties, SizeInBytes.valueOf(256L << 10));

        // Otherwise a follower puts its leader's entries aside, and takes them for written when the next message comes. It then applies
        // what is still in their places: entries of a former leader that nobody else has. A server started from such a state (SlotPeerTest).
        RaftServerConfigKeys.Log.setAppendEntriesComposeEnabled(properties, false);

        // Halves the log's entries: the commit index is known from the log itself.
        RaftServerConfigKeys.Log.setLogMetadataEnabled(properties, false);
        RaftServerConfigKeys.Log.setCorruptionPolicy(properties, RaftServerConfigKeys.Log.CorruptionPolicy.EXCEPTION);

        // Memory: the state machine holds all that anyone reads; cached segments serve only followers that lag.
        RaftServerConfigKeys.Log.setSegmentCacheNumMax(properties, 2);
        RaftServerConfigKeys.Log.setSegmentCacheSizeMax(properties, SizeInBytes.valueOf(8L << 20));
        // Ratis would let 1 ms pass between two entries to a follower. They are gathered before they come here (ServerEntity).
        RaftServerConfigKeys.Log.Appender.setWaitTimeMin(properties, TimeDuration.ZERO);
        // Shorter than the election timeout. By default a leader waits 5 s after each mismatch with a slot that has been away.
        RaftServerConfigKeys.Log.Appender.setRetryPolicy(properties, "1ms,10, 200ms,2000000000");
        RaftServerConfigKeys.Log.Appender.setBufferByteLimit(properties,
                SizeInBytes.valueOf(RatisJournal.ENTRY_BYTES_MAX + (64L << 10)));
        RaftServerConfigKeys.Log.setWriteBufferSize(properties,
                SizeInBytes.valueOf(RatisJournal.ENTRY_BYTES_MAX + (128L << 10)));
        return properties;
    }

    /// BoringSSL, as on links, unless its library cannot be loaded. Ratis would fail then.
    static GrpcTlsConfig tls(Secret secret) {
        var tls = SlotTls.of(secret);
        return GrpcTlsConfig.newBuilder().setKeyManager(tls.keys()).setTrustManager(tls.trust()).setMutualTls(true)
                .setSslProvider(OpenSsl.isAvailable() ? SslProvider.OPENSSL : SslProvider.JDK).setProtocols(SlotTls.PROTOCOL).build();
    }

    static Parameters parameters(Optional<GrpcTlsConfig> tls) {
        var parameters = new Parameters();
        tls.ifPresent(config -> GrpcConfigKeys.TLS.setConf(parameters, config));
        return parameters;
    }

    static RaftProperties client() {
        var properties = new RaftProperties();
        // The journal gives a request up by itself when the leader changes.
        RaftClientConfigKeys.Rpc.setRequestTimeout(properties, millis(30_000));
        return properties;
    }

    private static TimeDuration millis(long n) {
        return TimeDuration.valueOf(n, TimeUnit.MILLISECONDS);
    }

    private static TimeDuration days(long n) {
        return TimeDuration.valueOf(n, TimeUnit.DAYS);
    }
}
