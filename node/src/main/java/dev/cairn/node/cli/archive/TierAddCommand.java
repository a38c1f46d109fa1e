package dev.cairn.node.cli.archive;

import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.tier.BucketUsers;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierDirectory;
import dev.cairn.tier.store.Bucket;
import dev.cairn.tier.store.S3Store;
import java.io.IOException;
import java.nio.file.Path;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "add",
        description = {"Makes a tier.", "",
            "Writes, reads, overwrites and deletes a small object, says what does not work and what costs money, and writes a policy.",
            "Credentials come from where Amazon's tools look: the environment (AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY), ~/.aws, or the",
            "machine's role. See docs/stores.md."})
final class TierAddCommand extends VolumeCommand.Mounted {
    @Parameters(index = "0", paramLabel = "NAME", description = "The tier's name: lowercase letters, digits and dashes.")
    String name;

    @Parameters(index = "1", paramLabel = "s3://BUCKET/PREFIX", description = "Where the copies go. Each volume needs a prefix of its own.")
    String url;

    @Parameters(index = "2", arity = "0..1", paramLabel = "DIR", description = "The mount; or see --path.")
    Path dir;

    @Option(names = "--endpoint", paramLabel = "URL", description = "Of an S3 server that is not Amazon's, as http://HOST:PORT.")
    String endpoint = "";

    @Option(names = "--region", paramLabel = "REGION", description = "Default: us-east-1.")
    String region = "us-east-1";

    @Option(names = "--storage-class", paramLabel = "CLASS", description = "For example GLACIER_IR. Default: the bucket's.")
    String storageClass = "";

    @Option(names = "--credentials", paramLabel = "FILE", description = "A file like ~/.aws/credentials, on every machine that runs an agent. Default: see above.")
    Path credentials;

    @Override
    public void run() throws IOException {
        parsed(() -> new Tier(name, 1));
        var tier = TierDirectory.of(mount(dir), name);
        if (tier.exists()) throw new CommandFailure("there is a tier " + name + " already: " + tier.policyFile());
        var credentialsFile = credentials == null ? "" : environment().absolute(credentials).toString();
        var bucket = parsed(() -> Bucket.of(url, endpoint, region, storageClass, credentialsFile));
        try (var store = new S3Store(bucket)) {
            var found = store.probe();
            print("works      %s", String.join(", ", found.works()));
            found.warnings().forEach(warning -> print("warning    %s", warning));
            long fsid = statVolume(mount(dir)).getFsid();
            new BucketUsers(store, Long.toHexString(fsid)).others().forEach((other, last) ->
                    print("warning    volume %s uses this prefix (last write %s): unless you want to restore it, choose another prefix", other, last));
        }
        tier.make(bucket);
        print("policy     %s", tier.policyFile());
        print("start      %s", advice().command("tier run %s DIR".formatted(name)));
    }
}
