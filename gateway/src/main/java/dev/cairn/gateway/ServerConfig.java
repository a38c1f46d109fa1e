package dev.cairn.gateway;

import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.NullMarked;

/// The operator's file for one server, read as that server reads it. Reading never fails, because an earlier version may have accepted
/// a file with slips, and its shares have to go on.
@NullMarked
public sealed interface ServerConfig permits SambaConfig, GaneshaConfig, S3Config {
    /// A file or a directory that a line names.
    record NamedPath(int line, Path path) {}

    /// What the server would ignore or misread in silence, and what would keep it from the shared address.
    List<ConfigSlip> slips();

    /// Lines that work as the server's manual says, but deserve a look, such as one that a later line overrides.
    List<ConfigSlip> warnings();

    /// The files that the server reads with this one.
    List<NamedPath> includes();

    /// The directories that clients get.
    List<NamedPath> served();

    int port();

    /// @return empty for a relative path, and for one that depends on the client
    static Optional<NamedPath> pathAt(int line, String value) {
        var text = value.replaceAll("^([\"'])(.*)\\1$", "$2");
        return text.matches("/[^%\\x00]*") ? Optional.of(new NamedPath(line, Path.of(text).normalize())) : Optional.empty();
    }

    static int portOr(int usual, Optional<String> value) {
        return value.filter(text -> text.matches("[1-9]\\d{0,4}")).map(Integer::parseInt).filter(port -> port <= 0xffff).orElse(usual);
    }
}
