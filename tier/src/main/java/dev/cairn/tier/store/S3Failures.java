package dev.cairn.tier.store;

import dev.cairn.tier.store.StoreException.Kind;
import java.net.UnknownHostException;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;
import software.amazon.awssdk.awscore.exception.AwsErrorDetails;
import software.amazon.awssdk.core.exception.SdkException;
import software.amazon.awssdk.services.s3.model.S3Exception;

/// Turns the errors of an S3 server into a [StoreException].
///
/// Trouble of the whole bucket names no key: agents log each new text once.
record S3Failures(Bucket bucket) {
    /// @param key empty when the request is about the bucket
    <T> T call(String key, Supplier<T> request) throws StoreException {
        try {
            return request.get();
        } catch (S3Clients.NoCredentials e) {
            throw of(Kind.DENIED, "", "cannot be used without credentials: " + e.getMessage(), e);
        } catch (S3Exception e) {
            throw refused(key, e);
        } catch (SdkException e) {
            Throwable cause = e;
            while (cause.getCause() != null) {
                cause = cause.getCause();
            }
            var reason = cause instanceof UnknownHostException ? "there is no host " + cause.getMessage() : cause.getMessage();
            throw of(Kind.UNREACHABLE, "", "does not answer (" + reason + "): look at the network, the endpoint and the server", e);
        }
    }

    /// The server's error code; empty when it gave none.
    static String code(StoreException e) {
        return e.getCause() instanceof S3Exception answer ? details(answer).map(AwsErrorDetails::errorCode).orElse("") : "";
    }

    /// Whether the same request is likely to work when the network is back. Temporary credentials expire during a long outage.
    static boolean isOutage(StoreException e) {
        return e.kind() == Kind.UNREACHABLE || e.getCause() instanceof S3Clients.NoCredentials || code(e).equals("ExpiredToken");
    }

    static boolean isUnsupported(StoreException e) {
        return e.kind() == Kind.OTHER && e.getCause() instanceof S3Exception answer && Set.of(400, 405, 501).contains(answer.statusCode());
    }

    private static Optional<AwsErrorDetails> details(S3Exception e) {
        return Optional.ofNullable(e.awsErrorDetails());
    }

    private StoreException refused(String key, S3Exception e) {
        var code = details(e).map(AwsErrorDetails::errorCode).orElse("");
        var said = "(" + (e.statusCode() + " " + code).strip()
                + details(e).map(AwsErrorDetails::errorMessage).map(text -> ": " + text).orElse("") + ")";
        return switch (code) {
            case "NoSuchBucket" -> of(Kind.NO_BUCKET, "",
                    "cannot be used, there is no bucket " + bucket.name() + ": make it, or look at the URL and the endpoint", e);
            // The library gives this code to a 404 for HEAD, too. Any other 404 may be a proxy's, and proves nothing about the object.
            case "NoSuchKey" -> of(Kind.GONE, key, "is not there: somebody has deleted it; if the bucket keeps versions, bring it back", e);
            case "NoSuchUpload" -> of(Kind.OTHER, "", "has dropped an unfinished upload: agents send it again", e);
            case "InvalidObjectState" -> of(Kind.COLD, key, "is in a cold storage class: it has to thaw before it can be read", e);
            case "InvalidRange" -> of(Kind.DAMAGED, key, "is shorter than what was stored: somebody has changed it", e);
            case "BadDigest", "InvalidDigest", "XAmzContentChecksumMismatch" ->
                    of(Kind.DAMAGED, key, "was damaged on the way " + said + ": agents send it again; if this stays, check the network", e);
            case "EntityTooLarge" -> of(Kind.TOO_LARGE, "", "takes no file of this size " + said + ": exclude it with copy.size-max", e);
            case "InvalidStorageClass" -> of(Kind.OTHER, "", "has no storage class " + bucket.storageClass() + ": choose another one", e);
            case "RequestTimeTooSkewed" -> of(Kind.DENIED, "", "refuses the time of this machine " + said + ": set its clock", e);
            case "InvalidAccessKeyId", "XAdminUserNotFound", "ExpiredToken", "InvalidToken" -> denied(said, e);
            // These come with 400 or 409, or inside the 200 that answers the completion of an upload.
            case "RequestTimeout", "IncompleteBody", "OperationAborted", "InternalError", "SlowDown", "ServiceUnavailable" ->
                    failing(said, e);
            case "QuotaExceeded" -> full(said, e);
            case "AuthorizationHeaderMalformed", "IllegalLocationConstraintException", "InvalidRegionName" -> wrongRegion(said, e);
            default -> switch (e.statusCode()) {
                case 301 -> wrongRegion(said, e);
                case 401, 403 -> denied(said, e);
                case 404 -> of(Kind.OTHER, "", "was not found " + said + ": check the endpoint, the URL and the access key", e);
                case 408, 429 -> failing(said, e);
                case 507 -> full(said, e);
                default -> e.statusCode() >= 500 && e.statusCode() != 501 ? failing(said, e)
                        : of(Kind.OTHER, "", "refused a request " + said, e);
            };
        };
    }

    private StoreException failing(String said, S3Exception e) {
        return of(Kind.UNREACHABLE, "", "is overloaded or failing " + said + ": agents try again", e);
    }

    private StoreException denied(String said, S3Exception e) {
        return of(Kind.DENIED, "", "refuses the credentials " + said + ": check the keys, and the permissions in docs/guides/stores.md", e);
    }

    private StoreException full(String said, S3Exception e) {
        return of(Kind.OTHER, "", "is full " + said + ": give the bucket more space", e);
    }

    private StoreException wrongRegion(String said, S3Exception e) {
        var where = details(e).map(AwsErrorDetails::sdkHttpResponse).flatMap(answer -> answer.firstMatchingHeader("x-amz-bucket-region"))
                .map(region -> "but in " + region).orElse(said);
        return of(Kind.OTHER, "", "is not in region " + bucket.region() + " " + where + ": set --region, or the policy's bucket.region", e);
    }

    StoreException of(Kind kind, String key, String what, Exception cause) {
        return new StoreException(kind, bucket.url() + (key.isEmpty() ? "" : "/" + key) + " " + what, cause);
    }
}
