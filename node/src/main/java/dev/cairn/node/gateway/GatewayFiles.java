package dev.cairn.node.gateway;

import com.google.protobuf.Message;
import com.google.protobuf.MessageOrBuilder;
import dev.cairn.proto.GatewaySetup;
import dev.cairn.text.Json;
import dev.cairn.util.AtomicFile;
import java.io.IOException;
import java.nio.charset.CharacterCodingException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.NullMarked;

/// The files on this machine through which the command, the node and the supervisor talk. `gateway.proto` describes them.
@NullMarked
public final class GatewayFiles {
    static final Path SETUP = Path.of("/etc/cairn/gateway.json");
    static final Path RUNTIME = Path.of("/run/cairn-gateway");
    static final Path LEASE = RUNTIME.resolve("lease.json");
    static final Path VIEW = RUNTIME.resolve("view.json");
    /// CTDB counts this machine as healthy only while this file exists.
    static final Path ELIGIBLE = RUNTIME.resolve("eligible");
    static final Path S3_ACCOUNTS = RUNTIME.resolve("s3/users.json");
    static final String PUBLIC = "rw-r--r--";
    static final String PRIVATE = "rw-------";

    private GatewayFiles() {}

    public static Optional<GatewaySetup> setup() throws IOException {
        return read(SETUP, GatewaySetup.newBuilder()).map(GatewaySetup.Builder::build);
    }

    static Optional<String> text(Path file) throws IOException {
        try {
            return Optional.of(Files.readString(file));
        } catch (NoSuchFileException _) {
            return Optional.empty();
        } catch (CharacterCodingException e) {
            throw new IOException(file + " is not in UTF-8; convert it with iconv", e);
        }
    }

    static <B extends Message.Builder> Optional<B> read(Path file, B into) throws IOException {
        var text = text(file);
        try {
            return text.isEmpty() ? Optional.empty() : Optional.of(Json.read(text.get(), into));
        } catch (IOException e) {
            throw new IOException("cannot parse %s: %s".formatted(file, e.getMessage()), e);
        }
    }

    static void write(Path file, MessageOrBuilder message) throws IOException {
        write(file, Json.sparse(message) + "\n", PUBLIC);
    }

    /// Replaces the file at once and durably, unless it has this text already.
    static void write(Path file, String text, String mode) throws IOException {
        if (text(file).equals(Optional.of(text))) {
            return;
        }
        var dir = Files.createDirectories(Objects.requireNonNull(file.getParent()));
        AtomicFile.replace(file, dir.resolve("." + file.getFileName() + ".new"), temporary -> {
            Files.deleteIfExists(temporary);
            Files.createFile(temporary, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString(PRIVATE)));
            Files.setPosixFilePermissions(Files.writeString(temporary, text), PosixFilePermissions.fromString(mode));
            AtomicFile.sync(temporary);
        });
        AtomicFile.sync(dir);
    }
}
