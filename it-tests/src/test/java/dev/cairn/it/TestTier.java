package dev.cairn.it;

import dev.cairn.tier.Policy;
import dev.cairn.tier.TierDirectory;
import dev.cairn.tier.agent.Agent;
import dev.cairn.tier.store.Bucket;
import dev.cairn.tier.store.Stores;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/// A tier of a mounted volume, whose bucket an [S3Server] has. It copies at once, and releases nothing unless its policy says more.
record TestTier(TierDirectory dir) {
    private static final Agent.Settings SETTINGS = new Agent.Settings(2, 2, 64 << 20);

    static TestTier make(Path mount, S3Server server) throws IOException {
        var tier = new TestTier(TierDirectory.of(mount, "cold"));
        tier.dir.make(Bucket.of("s3://" + S3Server.BUCKET + "/volume", server.endpoint(), "us-east-1", "", server.credentials().toString()));
        tier.policy("");
        return tier;
    }

    void policy(String more) throws IOException {
        var policy = dir.policy();
        Files.writeString(dir.policyFile(), Policy.text(policy.index(), policy.bucket()) + "copy.after = 0s\ncopy.except = [\"*.draft\"]\nrelease.keep-free = 0%\n" + more);
    }

    /// @param once until there is nothing to do; else until the mount is gone
    void agentRuns(boolean once) throws IOException, InterruptedException {
        new Agent(dir, Stores.open(dir.policy().bucket()), SETTINGS).run(once);
    }

    void confirm() {
        OnTwoMounts.cairn(dir.root(), "tier", "confirm", dir.name()).orFail();
    }
}
