package dev.cairn.quorum.journal;

import org.apache.ratis.grpc.GrpcFactory;
import org.apache.ratis.rpc.RpcFactory;
import org.apache.ratis.rpc.RpcType;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.leader.FollowerInfo;
import org.apache.ratis.server.leader.LeaderState;
import org.apache.ratis.server.leader.LogAppender;
import org.apache.ratis.conf.Parameters;

/// Ratis' gRPC transport with a [PacedAppender]. Ratis creates it by its name.
public final class JournalTransport implements RpcType {
    @Override
    public String name() {
        return JournalTransport.class.getName();
    }

    @Override
    public RpcFactory newFactory(Parameters parameters) {
        return new GrpcFactory(parameters) {
            @Override
            public LogAppender newLogAppender(RaftServer.Division server, LeaderState leader, FollowerInfo follower) {
                return new PacedAppender(server, leader, follower);
            }
        };
    }
}
