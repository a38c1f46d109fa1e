package dev.cairn.gateway.host;

import com.google.protobuf.Message;
import com.google.protobuf.MessageOrBuilder;
import dev.cairn.gateway.Action;
import dev.cairn.gateway.HostFiles;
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

/// Reads and replaces the small files of a gateway, on its machine and in the volume.
@NullMarked
public final class GatewayFiles {
    private GatewayFiles() {}

    public static Optional<GatewaySetup> setup() throws IOException {
        return read(HostFiles.SETUP, GatewaySetup.newBuilder()).map(GatewaySetup.Builder::build);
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

    public static <B extends Message.Builder> Optional<B> read(Path file, B into) throws IOException {
        var text = text(file);
        try {
            return text.isEmpty() ? Optional.empty() : Optional.of(Json.read(text.get(), into));
        } catch (IOException e) {
            throw new IOException("cannot parse %s: %s".formatted(file, e.getMessage()), e);
        }
    }

    public static void write(Path file, MessageOrBuilder message) throws IOException {
        write(file, Json.sparse(message) + "\n", Action.WriteFile.PUBLIC);
    }

    static void write(Path file, String text, String mode) throws IOException {
        write(file, text, mode, 0);
    }

    /// Replaces the file at once and durably, unless it has this text already.
    static void write(Path file, String text, String mode, int uid) throws IOException {
        if (text(file).equals(Optional.of(text))) {
            return;
        }
        var dir = Files.createDirectories(Objects.requireNonNull(file.getParent()));
        AtomicFile.replace(file, dir.resolve("." + file.getFileName() + ".new"), temporary -> {
            Files.deleteIfExists(temporary);
            Files.createFile(temporary, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString(Action.WriteFile.PRIVATE)));
            Files.setPosixFilePermissions(Files.writeString(temporary, text), PosixFilePermissions.fromString(mode));
            if (uid != 0) {
                Files.setAttribute(temporary, "unix:uid", uid);
            }
            AtomicFile.sync(temporary);
        });
        AtomicFile.sync(dir);
    }
}
