package dev.cairn.tier.store;

import java.nio.file.Path;

/// Where a tier's objects are, how to reach them, and how they are stored: the section `bucket` of a policy.
///
/// @param name         of an S3 bucket, or the absolute path of a directory
/// @param prefix       empty, or with a slash at its end
/// @param endpoint     `http://HOST:PORT`; empty: Amazon's of the region
/// @param storageClass of new objects; empty: the bucket's default
/// @param credentials  a file as ~/.aws/credentials; empty: they are looked for where Amazon's tools do, in the environment first
/// @param id           what a directory's marker must say; empty: any directory that holds a tier is accepted
/// @param key          the path of a [KeyFile]; empty: objects are not encrypted
/// @param compressed   whether new file contents are compressed
/// @param bulkThaws    whether cold objects are thawed by the slower and cheaper retrieval
public record Bucket(String name, String prefix, String endpoint, String region, String storageClass, String credentials, String id,
        String key, boolean compressed, boolean bulkThaws) {
    public static final String DEFAULT_REGION = "us-east-1";

    /// Throws IllegalArgumentException.
    public Bucket {
        if (!key.isEmpty() && !key.startsWith("/")) {
            throw new IllegalArgumentException("bucket.key is '" + key + "': want the absolute path of a key file");
        }
    }

    /// Throws IllegalArgumentException.
    ///
    /// @param url `s3://BUCKET/PREFIX`, or the absolute path of a directory
    public static Bucket of(String url, String endpoint, String region, String storageClass, String credentials) {
        if (url.startsWith("/")) {
            if (!(endpoint + storageClass + credentials).isEmpty()) {
                throw new IllegalArgumentException(url + " is a directory, which has no endpoint, storage class or credentials");
            }
            return directory(Path.of(url));
        }
        if (!url.matches("s3://[^/\\s]+(/.*)?")) {
            throw new IllegalArgumentException("'" + url + "' is no bucket: want s3://BUCKET, s3://BUCKET/PREFIX or /DIRECTORY");
        }
        if (!endpoint.matches("(https?://[^/\\s]+/?)?")) {
            throw new IllegalArgumentException("'" + endpoint + "' is no endpoint: want http://HOST:PORT");
        }
        var place = url.substring("s3://".length()).split("/", 2);
        var prefix = place.length < 2 ? "" : place[1].replaceAll("/+$", "");
        return new Bucket(place[0], prefix.isEmpty() ? "" : prefix + "/", endpoint, region, storageClass, credentials,
                "", "", false, false);
    }

    public static Bucket directory(Path path) {
        return new Bucket(path.toAbsolutePath().toString(), "", "", DEFAULT_REGION, "", "", "", "", false, false);
    }

    public Bucket withId(String newId) {
        return new Bucket(name, prefix, endpoint, region, storageClass, credentials, newId, key, compressed, bulkThaws);
    }

    public Bucket withKey(String file) {
        return new Bucket(name, prefix, endpoint, region, storageClass, credentials, id, file, compressed, bulkThaws);
    }

    public Bucket withCompression(boolean on) {
        return new Bucket(name, prefix, endpoint, region, storageClass, credentials, id, key, on, bulkThaws);
    }

    public Bucket withBulkThaws(boolean on) {
        return new Bucket(name, prefix, endpoint, region, storageClass, credentials, id, key, compressed, on);
    }

    public boolean isDirectory() {
        return name.startsWith("/");
    }

    /// Whether versions that know only format 3 cannot use this bucket.
    public boolean needsFormat4() {
        return isDirectory() || !key.isEmpty() || compressed;
    }

    public String url() {
        return isDirectory() ? name : "s3://" + name + (prefix.isEmpty() ? "" : "/" + prefix.substring(0, prefix.length() - 1));
    }
}
