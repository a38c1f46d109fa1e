package dev.cairn.tier.store;

import dev.cairn.linux.TrustedPath;
import dev.cairn.text.Reason;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import software.amazon.awssdk.auth.credentials.AwsCredentials;
import software.amazon.awssdk.auth.credentials.AwsCredentialsProvider;
import software.amazon.awssdk.auth.credentials.DefaultCredentialsProvider;
import software.amazon.awssdk.auth.credentials.EnvironmentVariableCredentialsProvider;
import software.amazon.awssdk.auth.credentials.ProfileCredentialsProvider;
import software.amazon.awssdk.auth.credentials.WebIdentityTokenFileCredentialsProvider;
import software.amazon.awssdk.core.checksums.RequestChecksumCalculation;
import software.amazon.awssdk.core.checksums.ResponseChecksumValidation;
import software.amazon.awssdk.core.retry.RetryMode;
import software.amazon.awssdk.http.auth.aws.scheme.AwsV4AuthScheme;
import software.amazon.awssdk.http.auth.aws.signer.AwsV4HttpSigner;
import software.amazon.awssdk.http.auth.spi.signer.AsyncSignRequest;
import software.amazon.awssdk.http.auth.spi.signer.AsyncSignedRequest;
import software.amazon.awssdk.http.auth.spi.signer.SignRequest;
import software.amazon.awssdk.http.auth.spi.signer.SignedRequest;
import software.amazon.awssdk.http.urlconnection.UrlConnectionHttpClient;
import software.amazon.awssdk.identity.spi.AwsCredentialsIdentity;
import software.amazon.awssdk.identity.spi.IdentityProvider;
import software.amazon.awssdk.identity.spi.IdentityProviders;
import software.amazon.awssdk.profiles.ProfileFile;
import software.amazon.awssdk.profiles.ProfileFileLocation;
import software.amazon.awssdk.profiles.ProfileFileSupplier;
import software.amazon.awssdk.regions.Region;
import software.amazon.awssdk.services.s3.LegacyMd5Plugin;
import software.amazon.awssdk.services.s3.S3Client;

/// Sets Amazon's library up so that it uses only the part of the protocol that other servers know, too.
final class S3Clients {
    static final Duration ANSWER = Duration.ofMinutes(1);
    private static final Duration TO_CONNECT = Duration.ofSeconds(10);

    private S3Clients() {}

    static S3Client create(Bucket bucket, AwsCredentialsProvider credentials, Duration silence) {
        var builder = S3Client.builder()
                .httpClientBuilder(UrlConnectionHttpClient.builder().connectionTimeout(TO_CONNECT).socketTimeout(silence))
                .region(Region.of(bucket.region()))
                .credentialsProvider(credentials)
                // Most servers other than Amazon's have no host name for each bucket.
                .forcePathStyle(!bucket.endpoint().isEmpty())
                // A server that ignores "Expect: 100-continue" would cost five seconds for each part.
                .serviceConfiguration(s3 -> s3.chunkedEncodingEnabled(false).expectContinueEnabled(false))
                .requestChecksumCalculation(RequestChecksumCalculation.WHEN_REQUIRED)
                .responseChecksumValidation(ResponseChecksumValidation.WHEN_REQUIRED)
                .addPlugin(LegacyMd5Plugin.create())
                .putAuthScheme(new SigningWithoutCrc())
                .overrideConfiguration(all -> all.retryStrategy(RetryMode.STANDARD).apiCallAttemptTimeout(ANSWER));
        if (!bucket.endpoint().isEmpty()) {
            builder.endpointOverride(URI.create(bucket.endpoint()));
        }
        return builder.build();
    }

    /// The library's signer adds a CRC32 to DeleteObjects beside the Content-MD5, and no setting prevents it. Some servers refuse that.
    private static final class SigningWithoutCrc implements AwsV4AuthScheme, AwsV4HttpSigner {
        private final AwsV4HttpSigner standard = AwsV4HttpSigner.create();

        @Override
        public String schemeId() {
            return SCHEME_ID;
        }

        @Override
        public IdentityProvider<AwsCredentialsIdentity> identityProvider(IdentityProviders providers) {
            return providers.identityProvider(AwsCredentialsIdentity.class);
        }

        @Override
        public AwsV4HttpSigner signer() {
            return this;
        }

        @Override
        public SignedRequest sign(SignRequest<? extends AwsCredentialsIdentity> request) {
            var http = request.request().toBuilder().removeHeader("x-amz-sdk-checksum-algorithm").build();
            return standard.sign(request.toBuilder().request(http).putProperty(CHECKSUM_ALGORITHM, null).build());
        }

        @Override
        public CompletableFuture<AsyncSignedRequest> signAsync(AsyncSignRequest<? extends AwsCredentialsIdentity> request) {
            return standard.signAsync(request);
        }
    }

    static final class NoCredentials extends RuntimeException {
        private static final long serialVersionUID = 1;

        NoCredentials(String advice, Exception cause) {
            super(advice, cause);
        }
    }

    /// The provider throws [NoCredentials].
    ///
    /// @param file empty: look where Amazon's tools look
    static AwsCredentialsProvider credentials(String file, Map<String, String> environment) {
        return new AwsCredentialsProvider() {
            private AwsCredentialsProvider source;

            @Override
            public synchronized AwsCredentials resolveCredentials() {
                try {
                    if (source == null) {
                        source = source(file, environment);
                    }
                    return source.resolveCredentials();
                } catch (IOException e) {
                    throw new NoCredentials(Reason.of(e), e);
                } catch (RuntimeException e) {
                    var advice = source instanceof DefaultCredentialsProvider
                            ? "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or write them into ~/.aws/credentials"
                            : "check " + (file.isEmpty() ? "the AWS_ variables and ~/.aws" : file) + " (" + e.getMessage() + ")";
                    // The operator may mend the files while an agent runs.
                    source = null;
                    throw new NoCredentials(advice, e);
                }
            }
        };
    }

    /// The library's chain passes over a source that is configured but fails, and ends at the machine's role, which may belong to
    /// another account. Here the first configured source decides.
    private static AwsCredentialsProvider source(String file, Map<String, String> environment) throws IOException {
        // The library reads these for every client, and they can name an endpoint or a command.
        for (var found : List.of(ProfileFileLocation.configurationFileLocation(), ProfileFileLocation.credentialsFileLocation())) {
            if (found.isPresent()) {
                TrustedPath.require(found.get());
            }
        }
        var name = environment.getOrDefault("AWS_PROFILE", "");
        if (!file.isEmpty()) {
            TrustedPath.require(Path.of(file));
            return profile(ProfileFileSupplier.reloadWhenModified(Path.of(file), ProfileFile.Type.CREDENTIALS), name);
        }
        if (!environment.getOrDefault("AWS_ACCESS_KEY_ID", "").isEmpty()) {
            return EnvironmentVariableCredentialsProvider.create();
        }
        if (!environment.getOrDefault("AWS_WEB_IDENTITY_TOKEN_FILE", "").isEmpty()) {
            return WebIdentityTokenFileCredentialsProvider.create();
        }
        var files = ProfileFileSupplier.defaultSupplier();
        boolean configured = files.get().profile(name.isEmpty() ? "default" : name)
                .map(found -> Stream.of("aws_access_key_id", "role_arn", "sso_role_name", "credential_process", "login_session")
                        .anyMatch(found.properties()::containsKey))
                .orElse(!name.isEmpty());
        return configured ? profile(files, name) : DefaultCredentialsProvider.builder().build();
    }

    private static AwsCredentialsProvider profile(ProfileFileSupplier files, String name) throws IOException {
        var command = files.get().profile(name.isEmpty() ? "default" : name).flatMap(found -> found.property("credential_process"));
        if (command.isPresent()) {
            TrustedPath.requireCommand(command.get());
        }
        return ProfileCredentialsProvider.builder().profileFile(files).build();
    }
}
