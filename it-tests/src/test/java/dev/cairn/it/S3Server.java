package dev.cairn.it;

import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Properties;
import org.gaul.s3proxy.AuthenticationType;
import org.gaul.s3proxy.S3Proxy;
import org.gaul.s3proxy.nio2blob.FilesystemNio2BlobProviderMetadata;
import org.jclouds.ContextBuilder;
import org.jclouds.blobstore.BlobStore;
import org.jclouds.blobstore.BlobStoreContext;

/// A real S3 server in the test's JVM, with a directory behind it and one bucket to begin with.
final class S3Server implements AutoCloseable {
    static final String BUCKET = "archive", ACCESS_KEY = "cairn", SECRET_KEY = "the secret of the tests";

    private final Path dir;
    private final BlobStoreContext context;
    private S3Proxy server;
    private int port;

    /// @param dir is made when it is missing; what is in it is there again
    S3Server(Path dir) throws Exception {
        this.dir = Files.createDirectories(dir);
        var settings = new Properties();
        settings.setProperty("jclouds.filesystem.basedir", dir.toString());
        context = ContextBuilder.newBuilder(new FilesystemNio2BlobProviderMetadata()).credentials(ACCESS_KEY, SECRET_KEY).overrides(settings).buildView(BlobStoreContext.class);
        blobs().createContainerInLocation(null, BUCKET);
        start();
    }

    /// Begins to answer again, where it did before.
    void start() throws Exception {
        server = S3Proxy.builder().blobStore(blobs()).endpoint(URI.create("http://127.0.0.1:" + port))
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
        return context.getBlobStore();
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
            context.close();
        }
    }
}
