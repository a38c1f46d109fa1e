package dev.cairn.gateway;

import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// A ganesha.conf. A trial start of Ganesha judges the syntax, the names and the values, and this class finds what Ganesha passes over.
@NullMarked
public final class GaneshaConfig implements ServerConfig {
    private static final Pattern TOKEN = Pattern.compile("#.*|%.*|\"(?:\\\\.|[^\"\\\\])*+\"|'[^']*'|[{};=]|[^\\s{};=#\"']+");
    private static final String EXPORT = "EXPORT";
    /// Those of Ganesha 4 to 7. A module reads its own block, so Ganesha cannot know that nobody has read one.
    private static final Set<String> BLOCKS = Set.of("NFS_CORE_PARAM", "NFS_IP_NAME", "NFS_KRB5", "NFSV4", "EXPORT_DEFAULTS", EXPORT,
            "PSEUDOFS", "LOG", "_9P", "MDCACHE", "CACHEINODE", "DIRECTORY_SERVICES", "FSAL_LIST", "DS", "QOS_DEFAULT_CONFIG", "VFS", "XFS",
            "MEM", "CEPH", "GPFS", "RGW", "GLUSTER", "LUSTRE", "PROXY_V3", "PROXY_V4", "RADOS_KV", "RADOS_URLS");

    /// A setting or a block. A block has no value, and its `end` follows its opening brace.
    ///
    /// @param name in upper case
    private record Item(String name, String value, List<Item> items, boolean isBlock, int line, int start, int end) {
        Stream<Item> named(String wanted) {
            return items.stream().filter(item -> item.name.equals(wanted));
        }

        Optional<String> valueOf(String wanted) {
            return named(wanted).findFirst().map(item -> item.value.replaceAll("^([\"'])(.*)\\1$", "$2"));
        }

        Stream<Item> withDescendants() {
            return Stream.concat(Stream.of(this), items.stream().flatMap(Item::withDescendants));
        }

        /// A running Ganesha takes only the list of clients from a changed export.
        String withoutClients() {
            return name + "=" + value + items.stream().filter(item -> !item.name.equals("CLIENT")).map(Item::withoutClients).toList();
        }
    }

    private final String text;
    private final Item top = new Item("", "", new ArrayList<>(), true, 0, 0, 0);
    private final List<NamedPath> includes = new ArrayList<>();
    private final List<ConfigSlip> unchecked = new ArrayList<>();
    /// The number of each line, by its start.
    private final TreeMap<Integer, Integer> lines = new TreeMap<>(Map.of(0, 1));
    /// By the blocks' starts.
    private final Map<Integer, Integer> blockEnds = new HashMap<>();

    public GaneshaConfig(String text) {
        this.text = text;
        for (int at = text.indexOf('\n'); at >= 0; at = text.indexOf('\n', at + 1)) {
            lines.put(at + 1, lines.size() + 1);
        }
        var open = new ArrayDeque<>(List.of(top));
        var words = new ArrayList<MatchResult>();
        for (var token : TOKEN.matcher(text).results().filter(found -> !found.group().startsWith("#")).toList()) {
            var word = token.group();
            if (word.startsWith("%include")) {
                ServerConfig.pathAt(lineOf(token), word.substring("%include".length()).replaceFirst("#.*", "").strip())
                        .ifPresent(includes::add);
            } else if (word.startsWith("%")) {
                unchecked.add(new ConfigSlip(lineOf(token), "Cairn cannot check what it includes, or see that change"));
            } else if (!word.matches("[{};]")) {
                words.add(token);
            } else if (word.equals("}") && open.size() > 1) {
                blockEnds.put(open.pop().start, token.end());
                words.clear();
            } else if (!words.isEmpty()) {
                var value = words.stream().skip(2).map(MatchResult::group).collect(Collectors.joining(" "));
                var item = new Item(words.getFirst().group().toUpperCase(Locale.ROOT), value, new ArrayList<>(), word.equals("{"),
                        lineOf(words.getFirst()), words.getFirst().start(), token.end());
                open.element().items.add(item);
                if (item.isBlock) {
                    open.push(item);
                }
                words.clear();
            }
        }
    }

    private int lineOf(MatchResult token) {
        return lines.floorEntry(token.start()).getValue();
    }

    @Override
    public List<ConfigSlip> slips() {
        var slips = new ArrayList<ConfigSlip>();
        top.items.stream().filter(block -> !BLOCKS.contains(block.name))
                .forEach(block -> slips.add(new ConfigSlip(block.line, "Ganesha has no block " + block.name + ", and would ignore it")));
        addRepeats(top.items.stream().filter(block -> !block.name.matches("EXPORT|DS")), item -> Stream.of(item.name), slips);
        addRepeats(top.named(EXPORT).flatMap(export -> export.named("EXPORT_ID")), item -> Stream.of("Export_Id " + item.value), slips);
        top.withDescendants().skip(1).forEach(item -> {
            addRepeats(item.items.stream().filter(one -> !one.isBlock && !one.name.equals("CLIENTS")), one -> Stream.of(one.name), slips);
            addShadowedClients(item, slips);
            if (item.name.equals("BIND_ADDR")) {
                slips.add(new ConfigSlip(item.line, "remove Bind_Addr, because each server must listen on all addresses"));
            }
        });
        return slips;
    }

    /// Ganesha takes the first block that matches a client.
    private static void addShadowedClients(Item export, List<ConfigSlip> slips) {
        var earlier = new ArrayList<String>();
        export.named("CLIENT").flatMap(block -> block.named("CLIENTS")).forEach(list -> {
            var clients = Stream.of(list.value.split("[\\s,\"']+", -1)).filter(client -> !client.isEmpty()).toList();
            clients.forEach(client -> earlier.stream().filter(wider -> covers(wider, client)).limit(1).forEach(wider -> slips.add(
                    new ConfigSlip(list.line, "move %s above %s, because only the first match counts".formatted(client, wider)))));
            earlier.addAll(clients);
        });
    }

    private static boolean covers(String wider, String client) {
        return wider.equals("*") || wider.equals(client)
                || Ipv4Network.parse(wider).flatMap(network -> Ipv4Network.parse(client).filter(network::contains)).isPresent();
    }

    private static void addRepeats(Stream<Item> items, Function<Item, Stream<String>> keys, List<ConfigSlip> slips) {
        var seen = new HashMap<String, Integer>();
        items.forEach(item -> keys.apply(item).forEach(key -> Optional.ofNullable(seen.putIfAbsent(key, item.line)).ifPresent(first ->
                slips.add(new ConfigSlip(item.line, "line %d has %s already, and Ganesha heeds only one".formatted(first, key))))));
    }

    /// The paths by Export_Id.
    Map<String, NamedPath> exports() {
        var paths = new TreeMap<String, NamedPath>();
        top.named(EXPORT).forEach(export -> export.valueOf("EXPORT_ID")
                .ifPresent(id -> pathOf(export).ifPresent(path -> paths.put(id, path))));
        return paths;
    }

    private static Optional<NamedPath> pathOf(Item export) {
        return export.named("PATH").findFirst().flatMap(path -> ServerConfig.pathAt(path.line, path.value));
    }

    @Override
    public List<ConfigSlip> warnings() {
        return unchecked;
    }

    @Override
    public List<NamedPath> includes() {
        return includes;
    }

    @Override
    public List<NamedPath> served() {
        return top.named(EXPORT).flatMap(export -> pathOf(export).stream()).toList();
    }

    @Override
    public int port() {
        return ServerConfig.portOr(2049, top.named("NFS_CORE_PARAM").findFirst().flatMap(core -> core.valueOf("NFS_PORT")));
    }

    /// Whether the change goes beyond new exports, the exports' clients and the log.
    boolean needsRestartFor(GaneshaConfig next) {
        var before = top.items.stream().filter(block -> !block.name.equals("LOG")).map(Item::withoutClients).toList();
        var after = next.top.items.stream().filter(block -> !block.name.equals("LOG")).map(Item::withoutClients).toList();
        return !after.containsAll(before) || !after.stream().allMatch(block -> before.contains(block) || block.startsWith(EXPORT + "="));
    }

    /// @param paths of exports, and of included files
    GaneshaConfig withoutExportsOf(Set<Path> paths) {
        var rest = new StringBuilder(text);
        for (var export : top.named(EXPORT).toList().reversed()) {
            if (pathOf(export).filter(named -> paths.contains(named.path())).isPresent()) {
                int end = blockEnds.getOrDefault(export.start, text.length());
                rest.replace(export.start, end, text.substring(export.start, end).replaceAll("[^\n]", ""));
            }
        }
        var kept = rest.toString().split("\n", -1);
        includes.stream().filter(file -> paths.contains(file.path())).forEach(file -> kept[file.line() - 1] = "");
        return paths.isEmpty() ? this : new GaneshaConfig(String.join("\n", kept));
    }

    /// Makes clients take each machine's Ganesha for the same server. Lines keep their numbers, for Ganesha's messages.
    public String render(Path clientRecords) {
        var edits = new TreeMap<Item, String>(Comparator.comparingInt(Item::start).reversed());
        top.withDescendants().filter(item -> item.name.matches("RECOVERYROOT|FSID_TYPE")).forEach(item -> edits.put(item, ""));
        var server = top.named("NFSV4").findFirst();
        var common = Stream.concat(Stream.of("RecoveryRoot = \"" + clientRecords + "\";"),
                Stream.of("Server_Scope = cairn;", "Server_Owner = cairn;", "Lease_Lifetime = 20;", "Grace_Period = 30;").filter(setting ->
                        server.flatMap(block -> block.valueOf(setting.split(" ", 2)[0].toUpperCase(Locale.ROOT))).isEmpty()))
                .collect(Collectors.joining(" "));
        server.ifPresent(block -> edits.put(block, source(block) + " " + common));
        top.named(EXPORT).forEach(export -> {
            export.named("FSAL").filter(module -> module.valueOf("NAME").orElse("").equalsIgnoreCase("VFS"))
                    .forEach(module -> edits.put(module, source(module) + " fsid_type = Major64;"));
            export.named("EXPORT_ID").limit(1).filter(_ -> export.valueOf("FILESYSTEM_ID").isEmpty())
                    .forEach(id -> edits.put(id, "%s Filesystem_Id = %s.1;".formatted(source(id), id.value)));
        });
        var whole = new StringBuilder(text);
        edits.forEach((item, replacement) -> whole.replace(item.start, item.end,
                replacement.isEmpty() ? source(item).replaceAll("[^\n]", "") : replacement));
        return whole + (server.isPresent() ? "" : "\nNFSv4 { " + common + " }\n");
    }

    private String source(Item item) {
        return text.substring(item.start, item.end);
    }
}
