import com.google.gson.GsonBuilder;
import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Properties;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.zip.ZipFile;

/// Completes Maven's SBOM for deploy/package: `Sbom.java BOM LOCAL_REPOSITORY OUTPUT`. It adds the Java runtime that runs this program,
/// and nests below each library the libraries that its JAR bundles. Ratis, for example, has a Netty of its own.
@SuppressWarnings("DefaultPackage")
final class Sbom {
    private static final Pattern DEPENDENCY = Pattern.compile("([\\w.-]+):([\\w.-]+):(?:jar|bundle):(\\S+)");

    private record Library(String group, String name, String version) {
        String purlWithoutVersion() {
            return "pkg:maven/%s/%s@".formatted(group, name);
        }

        JsonObject toComponent() {
            var component = component("library", name, version, purlWithoutVersion() + version);
            component.addProperty("group", group);
            return component;
        }
    }

    private Sbom() {}

    public static void main(String[] args) throws IOException {
        var bom = JsonParser.parseString(Files.readString(Path.of(args[0]))).getAsJsonObject();
        var ownGroup = text(bom.getAsJsonObject("metadata").get("component"), "group");
        for (var component : bom.getAsJsonArray("components")) {
            var library = new Library(text(component, "group"), text(component, "name"), text(component, "version"));
            if (library.group.equals(ownGroup) || text(component, "purl").contains("classifier=")) {
                continue;
            }
            var jar = Path.of(args[1], library.group.replace('.', '/'), library.name, library.version,
                    library.name + "-" + library.version + ".jar");
            var nested = new JsonArray();
            bundledIn(jar, library, dependencies(bom, component)).forEach(bundled -> nested.add(bundled.toComponent()));
            if (!nested.isEmpty()) {
                component.getAsJsonObject().add("components", nested);
            }
        }
        var version = System.getProperty("java.version");
        var runtime = component("platform", "openjdk", version, "pkg:generic/openjdk@" + version);
        runtime.addProperty("publisher", System.getProperty("java.vendor"));
        bom.getAsJsonArray("components").asList().addFirst(runtime);
        Files.writeString(Path.of(args[2]), new GsonBuilder().setPrettyPrinting().disableHtmlEscaping().create().toJson(bom) + "\n");
    }

    /// @param external the package URLs of the dependencies that have JARs of their own
    private static Set<Library> bundledIn(Path jar, Library self, List<String> external) throws IOException {
        var bundled = new TreeSet<>(Comparator.comparing(Library::toString));
        try (var zip = new ZipFile(jar.toFile())) {
            for (var entry : zip.stream().filter(file -> file.getName().matches("META-INF/maven/.*/pom\\.properties")).toList()) {
                var pom = new Properties();
                pom.load(zip.getInputStream(entry));
                bundled.add(new Library(pom.getProperty("groupId"), pom.getProperty("artifactId"), pom.getProperty("version")));
            }
            bundled.remove(self);
            // gRPC and protobuf are not built by Maven, so they leave no pom.properties. Apache's JARs name them in this file.
            var list = zip.getEntry("META-INF/DEPENDENCIES");
            if (list != null && !bundled.isEmpty()) {
                DEPENDENCY.matcher(new String(zip.getInputStream(list).readAllBytes(), StandardCharsets.UTF_8)).results()
                        .map(match -> new Library(match.group(1), match.group(2), match.group(3)))
                        .filter(library -> external.stream().noneMatch(purl -> purl.startsWith(library.purlWithoutVersion())))
                        .forEach(bundled::add);
            }
        }
        return bundled;
    }

    private static List<String> dependencies(JsonObject bom, JsonElement component) {
        return bom.getAsJsonArray("dependencies").asList().stream().map(JsonElement::getAsJsonObject)
                .filter(node -> text(node, "ref").equals(text(component, "bom-ref")) && node.has("dependsOn"))
                .flatMap(node -> node.getAsJsonArray("dependsOn").asList().stream()).map(JsonElement::getAsString).toList();
    }

    private static JsonObject component(String type, String name, String version, String purl) {
        var component = new JsonObject();
        component.addProperty("type", type);
        component.addProperty("name", name);
        component.addProperty("version", version);
        component.addProperty("purl", purl);
        return component;
    }

    private static String text(JsonElement object, String key) {
        return object.getAsJsonObject().get(key).getAsString();
    }
}
