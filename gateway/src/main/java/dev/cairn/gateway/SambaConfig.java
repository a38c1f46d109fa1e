package dev.cairn.gateway;

import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// An smb.conf. Samba's `testparm` judges the names and values, and this class finds what Samba drops before that.
@NullMarked
public final class SambaConfig implements ServerConfig {
    private static final String GLOBAL = "global";
    private static final Pattern SECTION = Pattern.compile("\\[([^]]+)]\\s*([#;].*)?");
    private static final Pattern VFS_OBJECTS = Pattern.compile("vfsobjects?");
    private static final Pattern WORD = Pattern.compile("(\"[^\"]*\"|[^\\s,\"])++");
    private static final Map<String, String> SYNONYMS = Map.of("writable", "readonly", "writeable", "readonly", "writeok", "readonly",
            "directory", "path", "allowhosts", "hostsallow", "denyhosts", "hostsdeny", "public", "guestok");

    /// @param name     without case and spaces, which Samba ignores
    /// @param lastLine differs from `line` if the value is continued
    private record Setting(String section, String name, String value, int line, int lastLine) {
        String usualName() {
            return SYNONYMS.getOrDefault(name, name);
        }
    }

    private final List<String> lines;
    private final List<Setting> settings = new ArrayList<>();
    private final List<ConfigSlip> slips = new ArrayList<>();

    public SambaConfig(String text) {
        lines = List.of(text.replaceFirst("^\uFEFF", "").split("\r?\n", -1));
        var section = GLOBAL;
        int next = 0;
        while (next < lines.size()) {
            int first = ++next;
            var line = lines.get(first - 1).strip();
            // A comment ends with its line, even after a backslash.
            if (line.matches("(?s)([#;].*)?")) {
                continue;
            }
            while (line.endsWith("\\") && next < lines.size()) {
                var more = lines.get(next++).strip();
                // A continued value may have an equals sign too, as in dc=example.
                if (more.matches("(?s)\\[.*|[\\w:]+ [\\w :]*=.*") || (line.matches("(?s).*[^\\s,]\\\\") && more.matches("(?s)\\w+=.*"))) {
                    slips.add(new ConfigSlip(next - 1, "the backslash at its end makes the next line a part of this value; remove it"));
                }
                line = line.substring(0, line.length() - 1) + more;
            }
            section = read(section, line, first, next);
        }
    }

    /// Returns the section of the next line.
    private String read(String section, String line, int first, int last) {
        var header = SECTION.matcher(line);
        if (header.lookingAt()) {
            if (header.end() < line.length()) {
                slips.add(new ConfigSlip(first, "Samba ignores what follows the name of a share; give it a line of its own"));
            }
            return header.group(1).strip().toLowerCase(Locale.ROOT).replaceFirst("^globals$", GLOBAL);
        }
        var parts = line.split("=", 2);
        if (parts.length == 2) {
            var name = parts[0].replaceAll("\\s", "").toLowerCase(Locale.ROOT);
            settings.add(new Setting(section, name, parts[1].strip(), first, last));
            if (name.matches(".*users|.*list|hosts.*|.*hosts") && parts[1].matches("(?s)(.*[\\s,])?[#;].*")) {
                slips.add(new ConfigSlip(first, "Samba would take the words of the comment for a part of the list; give it its own line"));
            }
        } else {
            slips.add(new ConfigSlip(first, "Samba ignores a line that is neither [SHARE] nor NAME = VALUE"));
        }
        return section;
    }

    private Stream<Setting> named(String name) {
        return settings.stream().filter(setting -> setting.usualName().equals(name));
    }

    @Override
    public List<ConfigSlip> slips() {
        var all = new ArrayList<>(slips);
        named("bindinterfacesonly").filter(one -> one.value.matches("(?i)yes|true|on|1")).forEach(one ->
                all.add(new ConfigSlip(one.line, "remove 'bind interfaces only', because each server must listen on all addresses")));
        Stream.concat(named("hostsallow"), named("hostsdeny")).forEach(one -> words(one).filter(SambaConfig::isBrokenNetwork)
                .forEach(word -> all.add(new ConfigSlip(one.line, word + " is no address and no network, so it matches nobody"))));
        return all;
    }

    private static Stream<String> words(Setting list) {
        return WORD.matcher(list.value).results().map(word -> word.group().replace("\"", ""));
    }

    /// Samba also takes a mask of four numbers, a prefix that ends in a dot, and wildcards without a mask.
    private static boolean isBrokenNetwork(String word) {
        return word.matches("[\\d.*]+/.*|[\\d.]*\\d") && Ipv4Network.parse(word).isEmpty()
                && !word.matches(Ipv4Network.ADDRESS + "/" + Ipv4Network.ADDRESS);
    }

    /// The names in the lists that take rights away, which this machine does not know. A misspelt one restricts nobody.
    public List<ConfigSlip> unknownNames(LocalAccounts accounts) throws IOException {
        var unknown = new ArrayList<ConfigSlip>();
        for (var list : Stream.concat(named("invalidusers"), named("readlist")).toList()) {
            for (var word : words(list).filter(one -> !one.contains("%")).toList()) {
                var name = word.replaceFirst("^[@+&]+", "");
                var spellings = List.of(name, name.toLowerCase(Locale.ROOT));
                if ((name.equals(word) ? accounts.users(spellings) : accounts.groups(spellings)).isEmpty()) {
                    unknown.add(new ConfigSlip(list.line, "this machine does not know " + word + ", so that name restricts nobody"));
                }
            }
        }
        return unknown;
    }

    /// The further slips of an included file, to which Cairn can add nothing.
    List<ConfigSlip> slipsOfAnInclude() {
        return withoutFileId().map(one -> new ConfigSlip(one.line, "add fileid, or share modes would not hold between machines")).toList();
    }

    @Override
    public List<ConfigSlip> warnings() {
        var last = new HashMap<List<String>, Setting>();
        var found = new ArrayList<ConfigSlip>();
        for (var setting : settings) {
            var earlier = last.put(List.of(setting.section, setting.usualName()), setting);
            if (earlier != null && !setting.name.equals("include")) {
                found.add(new ConfigSlip(earlier.line, "it has no effect, because line %d sets the same".formatted(setting.line)));
            }
        }
        return found;
    }

    @Override
    public List<NamedPath> includes() {
        return Stream.concat(named("include"), named("configfile")).filter(one -> !one.value.matches("(?i)registry|.*%.*|"))
                // Samba would look for a relative name in its working directory, so such a file counts as missing.
                .map(one -> ServerConfig.pathAt(one.line, one.value.startsWith("/") ? one.value : "/" + one.value))
                .flatMap(Optional::stream).toList();
    }

    @Override
    public List<NamedPath> served() {
        return named("path").flatMap(one -> ServerConfig.pathAt(one.line, one.value).stream()).toList();
    }

    @Override
    public int port() {
        var ports = named("smbports").reduce((_, later) -> later).map(one -> List.of(one.value.split("[\\s,]+", -1))).orElse(List.of());
        return ServerConfig.portOr(445, ports.contains("445") ? Optional.empty() : ports.stream().findFirst());
    }

    public int lineCount() {
        return lines.size();
    }

    public SambaConfig firstLines(int count) {
        return new SambaConfig(String.join("\n", lines.subList(0, count)));
    }

    private Stream<Setting> withoutFileId() {
        return settings.stream().filter(one -> VFS_OBJECTS.matcher(one.name).matches() && !one.value.matches(".*\\bfileid\\b.*"));
    }

    /// Adds what a failover needs. Without the module `fileid`, Samba knows a file by a device number that differs between the machines.
    public String render() {
        var text = new ArrayList<>(lines);
        withoutFileId().forEach(one -> text.set(one.lastLine - 1, text.get(one.lastLine - 1) + " fileid"));
        // The empty line ends a value that the file's last line continues.
        return "[global]\nnetbios name = CAIRN\nvfs objects = fileid\n" + String.join("\n", text)
                + "\n\n[global]\nclustering = yes\nfileid:algorithm = fsid\n";
    }

    private Map<String, List<String>> sections() {
        return settings.stream().filter(one -> !one.name.matches("log.*|maxlogsize|debug.*|comment|serverstring"))
                .collect(Collectors.groupingBy(Setting::section, TreeMap::new,
                        Collectors.mapping(one -> one.name + "=" + one.value, Collectors.toList())));
    }

    /// Samba applies a global setting only to new connections.
    boolean needsRestartFor(SambaConfig next) {
        return !Objects.equals(sections().get(GLOBAL), next.sections().get(GLOBAL));
    }

    /// The shares that the next configuration removes or changes. Samba checks a share's rules only when a client connects to it.
    List<String> sharesChangedBy(SambaConfig next) {
        var after = next.sections();
        var changed = sections().entrySet().stream().filter(share -> !share.getValue().equals(after.get(share.getKey())))
                .map(Map.Entry::getKey).filter(name -> !name.equals(GLOBAL)).toList();
        var copies = named("copy").map(Setting::section).filter(_ -> !changed.isEmpty());
        var closed = Stream.concat(changed.stream(), copies).distinct().toList();
        // Each user's home is a share with that user's name.
        return closed.contains("homes") ? List.of("*") : closed;
    }
}
