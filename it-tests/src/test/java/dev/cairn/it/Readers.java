package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.it.OwnedCluster.Machine;
import dev.cairn.link.LinkRefusedException;
import dev.cairn.node.config.ClientKey;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.stream.Collectors;

/// What tests do with client keys.
public final class Readers {
    private Readers() {}

    /// Adds a key on a machine that has the secret, and writes it to the file.
    public static ClientKey addKey(Machine on, String name, Path file) throws IOException {
        Files.writeString(file, on.cairn("client", "add", "--read-only", name, on.mount).orFail().out());
        Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-------"));
        return ClientKey.read(file).orElseThrow();
    }

    /// @param access `ro` or `rw`
    public static TestVolume.Ran mount(Machine reader, String access, Path keyFile, List<Machine> slots) throws IOException {
        Files.createDirectories(reader.mount);
        return reader.cairn("mount", "-o", "%s,secret=%s,state=%s".formatted(access, keyFile, reader.state.dir()),
                slots.stream().map(machine -> machine.listen).collect(Collectors.joining(",", "", ":/")), reader.mount);
    }

    public static void assertRefused(Machine machine, ClientKey key, String why) {
        try (var probe = new LinkProbe(machine, key)) {
            assertThatThrownBy(probe::link).hasCauseInstanceOf(LinkRefusedException.class).hasMessageContaining(why);
        }
    }
}
