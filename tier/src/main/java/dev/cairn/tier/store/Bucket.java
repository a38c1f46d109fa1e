package dev.cairn.tier.store;

/// A place in a bucket and how to reach it.
///
/// @param name         of the bucket
/// @param prefix       empty, or with a slash at its end
/// @param endpoint     `http://HOST:PORT`; empty: Amazon's of the region
/// @param storageClass of new objects; empty: the bucket's default
/// @param credentials  a file as ~/.aws/credentials; empty: they are looked for where Amazon's tools do, in the environment first
public record Bucket(String name, String prefix, String endpoint, String region, String storageClass, String credentials) {
    /// Throws IllegalArgumentException.
    ///
    /// @param url `s3://BUCKET/PREFIX`
    public static Bucket of(String url, String endpoint, String region, String storageClass, String credentials) {
        if (!url.matches("s3://[^/\\s]+(/.*)?")) throw new IllegalArgumentException("'" + url + "' is no bucket: want s3://BUCKET or s3://BUCKET/PREFIX");
        if (!endpoint.matches("(https?://[^/\\s]+/?)?")) throw new IllegalArgumentException("'" + endpoint + "' is no endpoint: want http://HOST:PORT");
        var place = url.substring("s3://".length()).split("/", 2);
        var prefix = place.length < 2 ? "" : place[1].replaceAll("/+$", "");
        return new Bucket(place[0], prefix.isEmpty() ? "" : prefix + "/", endpoint, region, storageClass, credentials);
    }

    public String url() {
        return "s3://" + name + (prefix.isEmpty() ? "" : "/" + prefix.substring(0, prefix.length() - 1));
    }
}
