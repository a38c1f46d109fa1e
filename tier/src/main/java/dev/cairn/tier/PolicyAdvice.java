package dev.cairn.tier;

import com.typesafe.config.ConfigUtil;
import dev.cairn.linux.MountTable;
import dev.cairn.text.ConfigText;
import dev.cairn.text.Printable;
import dev.cairn.tier.store.Places;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/// Compares a valid policy with its volume, and says where the policy cannot do what it seems to.
public final class PolicyAdvice {
    /// The parser joins quoted strings that have no comma between them.
    private static final Pattern JOINED = Pattern.compile("[ ,;](\\*\\.|/|\\.\\w)|\\*\\.\\w+\\*\\.");
    private static final Pattern WORD_IN_BRACKETS = Pattern.compile("(?<!\\\\)(\\[[\\p{L}\\d ]{4,}]|\\{[^,}]*})");
    /// A path of Windows whose backslashes were doubled. An escape is of use only before a sign.
    private static final Pattern BACKSLASH_BETWEEN_NAMES = Pattern.compile("(?<!\\\\)\\\\[\\p{L}\\d_]");

    private PolicyAdvice() {}

    /// With the policy's own warnings.
    public static List<String> of(TierDirectory dir, Policy policy) throws IOException {
        var root = MountedVolume.rootOf(dir.path());
        var mountPoints = new ArrayList<>(List.of(root));
        MountTable.read().sameFileSystem(root).forEach(mount -> mountPoints.add(mount.dir()));
        var warnings = new ArrayList<>(policy.warnings());
        warnings.addAll(aboutSelection(policy.copy(), root, mountPoints));
        warnings.addAll(aboutRepeats(ConfigText.read(dir.policyFile()), policy));
        if (policy.keepDeleted().compareTo(policy.history().keep()) < 0) {
            warnings.add("the copies of deleted files stay for history.keep, which is longer than deleted.keep: "
                    + "raise deleted.keep to undelete them for as long");
        }
        aboutPoints(policy).ifPresent(warnings::add);
        var stores = new HashSet<String>();
        for (var other : TierDirectory.all(root)) {
            try {
                var place = Places.of(other.policy().bucket());
                stores.add(place);
                if (!other.name().equals(dir.name()) && place.equals(Places.of(policy.bucket()))) {
                    warnings.add("tier " + other.name() + " has the same store, so both count as one copy: add a tier elsewhere");
                }
            } catch (IOException reportedByThatTier) {
                stores.add(other.name());
            }
        }
        if (policy.release().copies() > stores.size()) {
            warnings.add("release.copies wants %d stores, and the volume has %d, so nothing is released: add a tier"
                    .formatted(policy.release().copies(), stores.size()));
        }
        return warnings;
    }

    static Optional<String> aboutPoints(Policy policy) {
        boolean wantsPoints = !policy.pointEvery().equals(Policy.FOREVER)
                && (policy.history().keeps() || policy.isWritten("history.point-every"));
        return !wantsPoints || policy.makesPoints() ? Optional.empty() : Optional.of(
                "no restore points are made, because history.point-every (%s) is not shorter than history.keep (%s): raise history.keep%s"
                        .formatted(policy.settings().get("history.point-every").text(), policy.settings().get("history.keep").text(),
                                policy.history().keeps() ? ", or lower history.point-every" : ""));
    }

    /// Appending a line is a way to change a setting. But a line that `tier add` has written must not silently undo the operator's.
    static List<String> aboutRepeats(String text, Policy policy) {
        var warnings = new ArrayList<String>();
        var fresh = Policy.parse(Policy.text(policy.index(), policy.bucket(), true)).settings();
        var lines = text.lines().toList();
        policy.settings().forEach((name, last) -> {
            // The lines of `tier add` end with history.lock, or before format 4 with the index.
            int end = Math.max(policy.settings().get("index").line(), policy.settings().get("history.lock").line());
            if (last.line() > 0 && last.line() <= Math.min(end, lines.size()) && last.json().equals(fresh.get(name).json())) {
                without(lines, last.line(), name).filter(earlier -> earlier.line() > 0 && !earlier.json().equals(last.json()))
                        .ifPresent(earlier -> warnings.add("%s is %s in line %d, but line %d sets it back to %s: delete one of them"
                                .formatted(name, earlier.text(), earlier.line(), last.line(), last.text())));
            }
        });
        return warnings;
    }

    /// Empty if the policy needs that line.
    private static Optional<Policy.Setting> without(List<String> lines, int line, String name) {
        var others = new ArrayList<>(lines);
        others.set(line - 1, "");
        try {
            return Optional.of(Policy.parse(String.join("\n", others), false).settings().get(name));
        } catch (Policy.Invalid _) {
            return Optional.empty();
        }
    }

    static List<String> aboutSelection(Policy.Copying copy, Path root, List<Path> mountPoints) {
        var warnings = new ArrayList<String>();
        for (boolean only : new boolean[] {true, false}) {
            for (var pattern : only ? copy.only() : copy.except()) {
                whyNoMatch(pattern.toString(), root, mountPoints).ifPresent(why -> warnings.add(
                        "\"%s\" in copy.%s matches nothing, because %s".formatted(pattern, only ? "only" : "except", why)));
                likelySlip(pattern.toString(), root).ifPresent(slip -> warnings.add(
                        "\"%s\" in copy.%s %s".formatted(Printable.of(pattern.toString()), only ? "only" : "except", slip)));
            }
        }
        for (var pattern : copy.except()) {
            pattern.withoutDirectories().filter(_ -> !pattern.toString().contains("*/**/"))
                    .filter(top -> whyNoMatch(top, root, mountPoints).isEmpty())
                    .filter(top -> copy.except().stream().map(Object::toString).noneMatch(top::equals))
                    .ifPresent(top -> warnings.add(("\"%s\" in copy.except also leaves out \"%s\", which agents before version 0.6 copied: "
                            + "list that too if you mean it, or write */** in place of **").formatted(pattern, top)));
        }
        if (Math.max(1, copy.sizeMin()) > copy.sizeMax()) {
            warnings.add("no file has a size from copy.size-min to copy.size-max, so nothing is copied: \"\" means no limit");
        }
        return warnings;
    }

    private static Optional<String> likelySlip(String glob, Path root) {
        if (glob.matches("(?s).*[\\p{Cntrl}&&[^\0]].*") || BACKSLASH_BETWEEN_NAMES.matcher(glob).find()) {
            return Optional.of("has a backslash that does not separate names, but makes an escape: write / between names");
        }
        if (JOINED.matcher(glob.replaceAll("\\{[^}]*}", "_")).find()) {
            return Optional.of("is one pattern: put each in its own double quotes, with commas between them");
        }
        boolean isName = WORD_IN_BRACKETS.matcher(glob).find() || (glob.matches("[^\0]*[\\[{][^\0]*")
                && Files.exists(root.resolve(glob.replaceFirst("^/+", "")), LinkOption.NOFOLLOW_LINKS));
        return !isName ? Optional.empty() : Optional.of("does not match the name with these brackets, which stand for a choice: write "
                + ConfigUtil.quoteString(glob.replaceAll("[\\[\\]{}]", "\\\\$0")));
    }

    private static Optional<String> whyNoMatch(String glob, Path root, List<Path> mountPoints) {
        var names = List.of(glob.replaceFirst("^/", "").split("/", -1));
        if (glob.contains("\0") || names.stream().anyMatch(Set.of("", ".", "..")::contains)) {
            return Optional.of("no path has an empty name, . or .. in it: write the plain path from the volume's root");
        }
        var path = Path.of("");
        for (int i = 0; glob.contains("/") && i < names.size() && names.get(i).matches("[^*?\\[{\\\\]+"); i++) {
            path = path.resolve(spelling(root.resolve(path), names.get(i)));
            if (Files.isSymbolicLink(root.resolve(path)) && (i < names.size() - 1 || Files.isDirectory(root.resolve(path)))) {
                return Optional.of("/" + path + " is a symbolic link, and patterns follow none: name its target");
            }
            if (!Files.exists(root.resolve(path), LinkOption.NOFOLLOW_LINKS)) {
                var written = Path.of("/", glob);
                return Optional.of(mountPoints.stream().filter(written::startsWith).findFirst()
                        .map(point -> "it begins with the mount point: write \"/" + point.relativize(written) + "\"")
                        .orElse("the volume has no /" + path + ": write the path from the volume's root"));
            }
        }
        return Optional.empty();
    }

    /// The name as the directory has it, whose accents may be composed differently.
    private static String spelling(Path dir, String name) {
        if (Policy.PathPattern.isAscii(name) || Files.exists(dir.resolve(name), LinkOption.NOFOLLOW_LINKS)) {
            return name;
        }
        return Stream.ofNullable(dir.toFile().list()).flatMap(Stream::of)
                .filter(other -> Policy.PathPattern.composed(other).equals(Policy.PathPattern.composed(name))).findFirst().orElse(name);
    }
}
