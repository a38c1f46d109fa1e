package dev.cairn.it;

import static dev.cairn.it.WriteHistory.NAMES;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import dev.cairn.filesystem.Digests;
import dev.cairn.it.stress.RandomWrites;
import dev.cairn.tier.SteppedAgent;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;

/// Runs everything that follows the changes of files instead of reading them anew, and compares each result with a plain directory.
final class ChangeFollowers {
    private static final String SNAPSHOT = "earlier";

    private final TwoSites sites;
    private final SteppedAgent agent;
    private final Path plain;
    private final Omission omission;
    private Moment snapshot;
    private Moment listed;
    private String cursor = "0";

    /// The plain directory at an earlier time.
    private final class Moment {
        final Map<String, byte[]> contents = new TreeMap<>();
        /// The files that have had a call since. It may have left their bytes as they were.
        final Set<String> called = new TreeSet<>();

        Moment() throws IOException {
            for (var name : NAMES) {
                contents.put(name, present(name));
            }
        }

        void requireChanged(String command, List<String> reported) throws IOException {
            for (var name : NAMES) {
                if (!Arrays.equals(contents.get(name), present(name))) {
                    assertThat(reported).as("the files that " + command + " calls changed").contains(name);
                }
            }
            assertThat(reported).as("the files that " + command + " calls changed").isSubsetOf(called);
        }
    }

    ChangeFollowers(TwoSites sites, SteppedAgent agent, Path plain, Omission omission) throws IOException {
        this.sites = sites;
        this.agent = agent;
        this.plain = plain;
        this.omission = omission;
        listed = new Moment();
        listed.called.addAll(NAMES);
        makeSnapshot();
    }

    private byte[] present(String name) throws IOException {
        return Files.readAllBytes(plain.resolve(name));
    }

    private void requirePresent(String what, Path dir) throws IOException {
        for (var name : NAMES) {
            RandomWrites.requireContents(what, dir.resolve(name), present(name));
        }
    }

    void noteCall(String name) {
        snapshot.called.add(name);
        listed.called.add(name);
    }

    void read(String name) throws IOException {
        RandomWrites.requireContents("the file", sites.served.resolve(name), present(name));
    }

    void pull() throws IOException {
        var mirror = sites.target.resolve("copy");
        boolean hasBase = Files.exists(mirror);
        var pulled = sites.pull(mirror, TwoSites.noKill(), () -> sites.connect(in -> omission.alter(in, sites)));
        assertThat(pulled.getComparedAll() && hasBase).as("compared everything despite a base").isFalse();
        requirePresent("the mirror's file", mirror);
    }

    void copyToTier() throws IOException {
        agent.copy();
        requirePresent("the tier's copy of", agent.extract(sites.dir).resolve("files"));
    }

    void makePoint() throws IOException {
        agent.makePoint();
        requirePresent("the restore point's file", agent.extractPoint(sites.dir).resolve("files"));
    }

    void makeSnapshot() throws IOException {
        if (snapshot != null) {
            sites.cairn("snapshot", "delete", SNAPSHOT, sites.source).orFail();
        }
        sites.cairn("snapshot", "create", SNAPSHOT, sites.source).orFail();
        snapshot = new Moment();
    }

    void diff() throws IOException {
        var reported = new ArrayList<String>();
        for (var line : lines("snapshot", "diff", "--json", SNAPSHOT, sites.served)) {
            if (line.get("changes").getAsJsonArray().asList().stream()
                    .anyMatch(change -> List.of("contents", "replaced").contains(change.getAsString()))) {
                reported.add(name(line));
            }
        }
        snapshot.requireChanged("snapshot diff", reported);
    }

    /// The restored files are not read here, so that offline ones stay offline for the next followers.
    void restore(List<String> names) throws IOException {
        sites.cairn("snapshot", "restore", "--no-snapshot", SNAPSHOT,
                names.size() == 1 ? sites.served.resolve(names.getFirst()) : sites.served).orFail();
        for (var name : names) {
            Files.write(plain.resolve(name), snapshot.contents.get(name));
            if (snapshot.called.contains(name)) {
                noteCall(name);
            }
        }
    }

    void sum(String name) throws IOException {
        assertThat(sites.cairn("sum", sites.served.resolve(name)).orFail().out())
                .startsWith(HexFormat.of().formatHex(Digests.sha256().digest(present(name))));
    }

    void listChanges() throws IOException {
        var reported = new ArrayList<String>();
        for (var line : lines("changes", "--since", cursor, sites.served)) {
            cursor = line.get("seq").getAsString();
            if (List.of("created", "contents").contains(line.get("what").getAsString()) && NAMES.contains(name(line))) {
                reported.add(name(line));
            }
        }
        listed.requireChanged("changes", reported);
        listed = new Moment();
    }

    private List<JsonObject> lines(Object... words) {
        return sites.cairn(words).orFail().out().lines().map(line -> JsonParser.parseString(line).getAsJsonObject()).toList();
    }

    private static String name(JsonObject line) {
        return Path.of(line.get("path").getAsString()).getFileName().toString();
    }
}
