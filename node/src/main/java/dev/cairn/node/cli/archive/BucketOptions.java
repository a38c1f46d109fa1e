package dev.cairn.node.cli.archive;

import dev.cairn.node.cli.Environment;
import dev.cairn.tier.store.Bucket;
import java.nio.file.Files;
import java.nio.file.Path;
import picocli.CommandLine.Option;

/// The options that say how to reach and open a store.
final class BucketOptions {
    @Option(names = "--endpoint", paramLabel = "URL", description = "Of an S3 server that is not Amazon's, as http://HOST:PORT.")
    String endpoint = "";

    @Option(names = "--region", paramLabel = "REGION", description = "Default: us-east-1.")
    String region = Bucket.DEFAULT_REGION;

    @Option(names = "--credentials", paramLabel = "FILE",
            description = "A file like ~/.aws/credentials, on every machine that uses the bucket. Default: where Amazon's tools look.")
    Path credentials;

    @Option(names = "--key", paramLabel = "FILE",
            description = "The key of an encrypted store, on every machine that uses it. 'cairn tier key new FILE' makes one.")
    Path key;

    /// Throws IllegalArgumentException. A new directory must begin with `/`, `./` or `../`, so that a mistyped URL makes none.
    Bucket bucket(String place, String storageClass, Environment environment) {
        boolean holdsTier = !place.startsWith("/") && Files.isDirectory(environment.absolute(Path.of(place, "catalogue")));
        var url = holdsTier || place.matches("\\.\\.?(/.*)?") ? environment.absolute(environment.parsePath(place)).toString() : place;
        return Bucket.of(url, endpoint, region, storageClass, absolute(credentials, environment)).withKey(absolute(key, environment));
    }

    private static String absolute(Path file, Environment environment) {
        return file == null ? "" : environment.absolute(file).toString();
    }
}
