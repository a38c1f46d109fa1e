package dev.cairn.gateway;

import com.google.gson.JsonObject;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.regex.Pattern;
import org.jspecify.annotations.NullMarked;

/// An s3.env, which systemd turns into versitygw's environment.
@NullMarked
public final class S3Config implements ServerConfig {
    public static final String ROOT_SECRET = "ROOT_SECRET_KEY";
    private static final String PORT = "VGW_PORT";
    private static final Pattern ASSIGNMENT = Pattern.compile("\\s*(\\w+)\\s*=\\s*([\"']?)(.*?)\\2\\s*");

    public record Variable(int line, String name, String value) {}

    private final String text;
    private final List<Variable> variables = new ArrayList<>();
    private final List<ConfigSlip> slips = new ArrayList<>();

    public S3Config(String text) {
        this.text = text;
        int number = 0;
        for (var line : text.lines().toList()) {
            number++;
            var assignment = ASSIGNMENT.matcher(line);
            if (line.endsWith("\\")) {
                slips.add(new ConfigSlip(number, "remove the backslash at its end, which hides the next line even after a comment"));
            } else if (assignment.matches() && !assignment.group(3).matches("[\"'].*")) {
                variables.add(new Variable(number, assignment.group(1), assignment.group(3)));
            } else if (!line.strip().matches("([#;].*)?")) {
                slips.add(new ConfigSlip(number, "systemd ignores a line that is not NAME=VALUE, with or without a pair of quotes"));
            }
        }
    }

    /// Turns the file of a single gateway into that of a cluster.
    public static String shared(String single) {
        return single.replaceAll("(?m)^.*" + ROOT_SECRET + ".*\\R?", "").replaceAll("VGW_PORT=[\\w.]+:", "VGW_PORT=:");
    }

    public List<Variable> variables() {
        return variables;
    }

    public Optional<Variable> variable(String name) {
        return variables.stream().filter(one -> one.name.equals(name)).reduce((_, later) -> later);
    }

    String rootKeyName() {
        return variable("ROOT_ACCESS_KEY").map(Variable::value).orElse("admin");
    }

    @Override
    public List<ConfigSlip> slips() {
        var all = new ArrayList<>(slips);
        variables.stream().filter(one -> one.name.matches(".*(SECRET|PASS|TOKEN).*|VGW_IAM_.*")).forEach(one -> all.add(new ConfigSlip(
                one.line, "remove %s, because only 'cairn gateway key add NAME DIR' keeps keys secret and equal on all machines"
                        .formatted(one.name))));
        variable(PORT).filter(port -> !port.value.matches(":[1-9]\\d{3,4}")).ifPresent(port -> all.add(new ConfigSlip(port.line,
                "VGW_PORT wants a colon and a port that needs no privileges, as in :7070, so that it listens on all addresses")));
        if (served().isEmpty()) {
            all.add(new ConfigSlip(variable("BUCKETS").map(Variable::line).orElse(1), "BUCKETS is not set to an absolute path"));
        }
        return all;
    }

    @Override
    public List<ConfigSlip> warnings() {
        return variables.stream().flatMap(one -> variable(one.name).filter(last -> last.line != one.line).stream()
                .map(last -> new ConfigSlip(one.line, "it has no effect, because line %d sets the same".formatted(last.line)))).toList();
    }

    @Override
    public List<NamedPath> includes() {
        return List.of();
    }

    @Override
    public List<NamedPath> served() {
        return variable("BUCKETS").flatMap(buckets -> ServerConfig.pathAt(buckets.line, buckets.value)).stream().toList();
    }

    @Override
    public int port() {
        return ServerConfig.portOr(7070, variable(PORT).map(port -> port.value.replaceFirst(".*:", "")));
    }

    /// The next holder can reset only a connection that has lasted for some seconds, so versitygw must keep its connections.
    String render(String rootSecret) {
        return "VGW_KEEP_ALIVE=true\n%s\n\nROOT_ACCESS_KEY=%s\n%s=\"%s\"\nVGW_IAM_DIR=%s\n".formatted(text, rootKeyName(), ROOT_SECRET,
                rootSecret.replaceAll("[\"\\\\$`]", "\\\\$0"), HostFiles.S3_ACCOUNTS.getParent());
    }

    /// The keys besides that of root, in the format of versitygw. Each may make buckets of its own.
    String renderAccounts(SortedMap<String, String> keys) {
        var accounts = new JsonObject();
        keys.forEach((name, secret) -> {
            var account = new JsonObject();
            account.addProperty("access", name);
            account.addProperty("secret", secret);
            account.addProperty("role", "userplus");
            accounts.add(name, account);
        });
        accounts.remove(rootKeyName());
        var file = new JsonObject();
        file.add("accessAccounts", accounts);
        return file + "\n";
    }
}
