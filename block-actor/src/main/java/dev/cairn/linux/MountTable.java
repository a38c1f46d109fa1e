package dev.cairn.linux;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// What is mounted where, from the kernel's own table; asking the table never touches a mount, so it does not hang on a
/// dead one.
public record MountTable(List<Entry> entries) {
    private static final Path MOUNTINFO = Path.of("/proc/self/mountinfo");
    private static final Pattern ESCAPE = Pattern.compile("\\\\([0-3][0-7]{2})");
    /// A mount's readers look once a second, and the text hardly ever changes. Parsing it takes milliseconds.
    private static volatile Map.Entry<String, MountTable> latest = Map.entry("", new MountTable(List.of()));

    /// @param id      another one for each mount
    /// @param parent  the id of the mount that this one is mounted on
    /// @param device  of the file system, as `major:minor`
    /// @param root    the directory of the file system that is mounted; a bind mount may have another one than `/`
    /// @param type    `fuse.cairn` for a mount of ours
    /// @param options of the mount and of the file system
    /// @param peerGroup the mounts that share mount events with this one; 0: none
    /// @param master  the peer group that this mount receives events from; 0: none
    public record Entry(int id, int parent, String device, Path root, Path dir, String type, String source, Set<String> options,
            int peerGroup, int master) {
        /// An automounter waits here for the first access, and then mounts the real file system on top.
        public boolean isAutofs() {
            return type.equals("autofs");
        }

        public boolean isCairn() {
            return type.equals("fuse.cairn") || type.equals("fuseblk.cairn");
        }
    }

    public static MountTable read() {
        try {
            var text = Files.readString(MOUNTINFO, StandardCharsets.ISO_8859_1);
            var known = latest;
            if (!known.getKey().equals(text)) latest = known = Map.entry(text, parse(text));
            return known.getValue();
        } catch (IOException e) {
            throw new UncheckedIOException("cannot read " + MOUNTINFO, e);
        }
    }

    /// Lines are `id parent major:minor root dir options [tags…] - type source superoptions`; bytes that would confuse the
    /// columns are written as `\ooo`. Lines that look otherwise are left out.
    public static MountTable parse(String mountinfo) {
        var entries = new ArrayList<Entry>();
        for (var line : mountinfo.split("\n")) {
            var halves = line.split(" - ", 2);
            if (halves.length != 2) continue;
            var left = halves[0].split(" ");
            var right = halves[1].split(" ");
            if (left.length < 6 || right.length < 2) continue;
            var options = Stream.of(left[5], right.length > 2 ? right[2] : "").flatMap(some -> Stream.of(some.split(",")));
            entries.add(new Entry(Integer.parseInt(left[0]), Integer.parseInt(left[1]), left[2], Path.of(unescaped(left[3])),
                    Path.of(unescaped(left[4])), right[0], unescaped(right[1]), options.collect(Collectors.toUnmodifiableSet()),
                    tag(left, "shared:"), tag(left, "master:")));
        }
        return new MountTable(List.copyOf(entries));
    }

    private static int tag(String[] columns, String name) {
        return Stream.of(columns).skip(6).filter(tag -> tag.startsWith(name)).mapToInt(tag -> Integer.parseInt(tag.substring(name.length())))
                .findFirst().orElse(0);
    }

    public Optional<Entry> withId(int id) {
        return entries.stream().filter(entry -> entry.id == id).findFirst();
    }

    /// All mounts of the file system that is mounted at exactly this directory.
    public List<Entry> sameFileSystem(Path dir) {
        return at(dir).stream().flatMap(mount -> entries.stream().filter(entry -> entry.device.equals(mount.device))).toList();
    }

    /// The mount on top at exactly this directory.
    public Optional<Entry> at(Path dir) {
        return entries.stream().filter(entry -> entry.dir.equals(dir)).reduce((_, later) -> later);
    }

    /// The mount that has a file, whose path must be real.
    public Optional<Entry> containing(Path file) {
        return Stream.iterate(file, Objects::nonNull, Path::getParent).flatMap(dir -> at(dir).stream()).findFirst();
    }

    public boolean cairnAt(Path dir) {
        return at(dir).filter(Entry::isCairn).isPresent();
    }

    /// A column of this or another table in /proc, read as ISO-8859-1.
    public static String unescaped(String text) {
        var plain = ESCAPE.matcher(text)
                .replaceAll(octal -> Matcher.quoteReplacement(Character.toString(Integer.parseInt(octal.group(1), 8))));
        return new String(plain.getBytes(StandardCharsets.ISO_8859_1), StandardCharsets.UTF_8);
    }
}
