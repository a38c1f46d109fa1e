package dev.cairn.gateway;

import dev.cairn.proto.GatewaySettings;
import dev.cairn.text.Reason;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import org.jspecify.annotations.NullMarked;

/// What one machine finds when it reads a configuration with the files and directories that it names. A reload refuses these problems,
/// and a running gateway reports them.
///
/// @param problems    each begins with the number of its line
/// @param includes    the texts of the included files
/// @param closedPaths of NFS exports, or of the files that have them, below a directory that is closed to some users.
///                    Ganesha would let those users in
/// @param lacksAFile  an included file cannot be read, and may have a restriction
/// @param exportPaths of NFS, by Export_Id
@NullMarked
public record ConfigReview(List<String> problems, String includes, Set<Path> closedPaths, boolean lacksAFile,
        Map<String, String> exportPaths) {
    /// A file that cannot be read is a problem too, because it must not keep a gateway from following a revocation.
    public static ConfigReview of(GatewayProtocol protocol, String text, Host host) {
        return after(GatewaySettings.Service.getDefaultInstance(), protocol, text, host);
    }

    /// For a text that is to replace an accepted one.
    public static ConfigReview after(GatewaySettings.Service accepted, GatewayProtocol protocol, String text, Host host) {
        var reader = new Reader(protocol, host);
        reader.formerPaths.putAll(accepted.getExportPathsMap());
        // Version 0.9 records no paths.
        if (protocol.read(accepted.getConfig()) instanceof GaneshaConfig former) {
            former.exports().forEach((id, export) -> reader.formerPaths.put(id, export.path().toString()));
        }
        reader.read(text);
        return new ConfigReview(reader.problems, reader.includes.toString(), reader.closedPaths, reader.lacksAFile, reader.exportPaths);
    }

    private static final class Reader {
        final List<String> problems = new ArrayList<>();
        final StringBuilder includes = new StringBuilder();
        final Set<Path> closedPaths = new TreeSet<>();
        final Map<String, String> formerPaths = new TreeMap<>();
        final Map<String, String> exportPaths = new TreeMap<>();
        boolean lacksAFile;
        private final GatewayProtocol protocol;
        private final Host host;
        /// The lines that have included the present file, the outermost first.
        private final Deque<ServerConfig.NamedPath> way = new ArrayDeque<>();

        Reader(GatewayProtocol protocol, Host host) {
            this.protocol = protocol;
            this.host = host;
        }

        private void add(ConfigSlip slip) {
            problems.add(way.stream().map(step -> "line %d: in %s, ".formatted(step.line(), step.path()))
                    .collect(Collectors.joining()) + slip);
        }

        void read(String text) {
            var config = protocol.read(text);
            config.slips().forEach(this::add);
            if (config instanceof SambaConfig samba && !way.isEmpty()) {
                samba.slipsOfAnInclude().forEach(this::add);
            } else if (config instanceof GaneshaConfig ganesha) {
                ganesha.exports().forEach(this::checkNumber);
                config.served().forEach(this::checkExport);
            }
            config.includes().forEach(this::include);
        }

        /// A client's handles name only the export's number, so they would go on leading into the former directory.
        private void checkNumber(String id, ServerConfig.NamedPath export) {
            var path = export.path().toString();
            exportPaths.put(id, path);
            if (!formerPaths.getOrDefault(id, path).equals(path)) {
                add(new ConfigSlip(export.line(),
                        "give an export with another Path a new Export_Id, or mounted clients would keep the former directory"));
            }
        }

        private void checkExport(ServerConfig.NamedPath export) {
            Optional<String> why;
            try {
                why = host.closedDirectoryAbove(export.path()).map(closed -> ("NFS would let every user pass %s, which is closed to some; "
                        + "export that directory itself, or open it with chmod a+x").formatted(closed));
            } catch (IOException e) {
                why = Optional.of(Reason.of(e));
            }
            why.ifPresent(text -> {
                // Cairn cannot take one export out of an included file, so it withholds that file.
                closedPaths.add(way.isEmpty() ? export.path() : way.getFirst().path());
                add(new ConfigSlip(export.line(), text));
            });
        }

        private void include(ServerConfig.NamedPath file) {
            try {
                var text = host.readFile(file.path()).orElseThrow(() -> new IOException(file.path() + " does not exist"));
                if (way.stream().anyMatch(step -> step.path().equals(file.path()))) {
                    throw new IOException(file.path() + " is included in a circle");
                }
                includes.append(text).append('\n');
                way.addLast(file);
                read(text);
                way.removeLast();
            } catch (IOException e) {
                lacksAFile = true;
                add(new ConfigSlip(file.line(), Reason.of(e)));
            }
        }
    }
}
