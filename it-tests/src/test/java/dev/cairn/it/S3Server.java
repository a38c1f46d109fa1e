package dev.cairn.it;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import org.gaul.s3proxy.S3Proxy;
import org.gaul.s3proxy.auth.AuthenticationType;
import org.gaul.s3proxy.blobstore.BlobStore;
import org.gaul.s3proxy.nio2blob.FilesystemNio2BlobStore;
import software.amazon.awssdk.services.s3.model.PutObjectRequest;

/// A real S3 server in the test's JVM, with a directory behind it and one bucket to begin with.
final class S3Server implements AutoCloseable {
    static final String BUCKET = "archive", ACCESS_KEY = "cairn", SECRET_KEY = "the secret of the tests";

    private final Path dir;
    private final BlobStore blobs;
    private S3Proxy server;
    private int port;

    /// @param dir is made when it is missing; what is in it is there again
    S3Server(Path dir) throws Exception {
        this.dir = Files.createDirectories(dir);
        blobs = new FilesystemNio2BlobStore(dir.toString());
        if (!blobs.containerExists(BUCKET)) blobs.createContainer(BUCKET);
        start();
    }

    /// Begins to answer again, where it did before.
    void start() throws Exception {
        server = S3Proxy.builder().blobStore(blobs).endpoint(URI.create("http://127.0.0.1:" + port))
                .awsAuthentication(AuthenticationType.AWS_V4, ACCESS_KEY, SECRET_KEY).build();
        server.start();
        port = server.getPort();
    }

    /// Calls under way fail, and so do all others until it is started again.
    void stop() throws Exception {
        server.stop();
    }

    String endpoint() {
        return "http://127.0.0.1:" + port;
    }

    int port() {
        return port;
    }

    /// The bucket from behind, as somebody sees it who changes what is in it.
    BlobStore blobs() {
        return blobs;
    }

    void put(String key, byte[] bytes) {
        blobs.putBlob(PutObjectRequest.builder().bucket(BUCKET).key(key).contentLength((long) bytes.length).build(),
                new ByteArrayInputStream(bytes));
    }

    /// The file that holds an object's bytes.
    Path file(String key) {
        return dir.resolve(BUCKET).resolve(key);
    }

    Path credentials() throws IOException {
        return credentials(dir.resolveSibling("credentials"), SECRET_KEY);
    }

    /// A file with the credentials, as Amazon's tools have it.
    static Path credentials(Path file, String secret) throws IOException {
        return Files.writeString(file, "[default]\naws_access_key_id = " + ACCESS_KEY + "\naws_secret_access_key = " + secret + "\n");
    }

    @Override
    public void close() throws IOException {
        try {
            server.stop();
        } catch (Exception e) {
            throw new IOException("the S3 server does not stop", e);
        } finally {
            blobs.close();
        }
    }
}
