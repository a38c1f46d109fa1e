package dev.cairn.tier;

import dev.cairn.linux.MountTable;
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

/// Compares a valid policy with its volume, and says where the policy cannot do what it seems to.
public final class PolicyAdvice {
    private PolicyAdvice() {}

    /// With the policy's own warnings.
    public static List<String> of(TierDirectory dir, Policy policy) throws IOException {
        var root = MountedVolume.rootOf(dir.path());
        var mountPoints = new ArrayList<>(List.of(root));
        MountTable.read().sameFileSystem(root).forEach(mount -> mountPoints.add(mount.dir()));
        var warnings = new ArrayList<>(policy.warnings());
        warnings.addAll(aboutSelection(policy.copy(), root, mountPoints));
        if (policy.keepDeleted().compareTo(policy.history().keep()) < 0) {
            warnings.add("the copies of deleted files stay for history.keep, which is longer than deleted.keep: lower it to free them");
        }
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
            warnings.add("release.copies wants %d stores, and the volume has %d, so nothing is released: add a tier, or lower it"
                    .formatted(policy.release().copies(), stores.size()));
        }
        return warnings;
    }

    static List<String> aboutSelection(Policy.Copying copy, Path root, List<Path> mountPoints) {
        var warnings = new ArrayList<String>();
        for (boolean only : new boolean[] {true, false}) {
            for (var pattern : only ? copy.only() : copy.except()) {
                whyNoMatch(pattern.toString(), root, mountPoints).ifPresent(why -> warnings.add(
                        "\"%s\" in copy.%s matches nothing, because %s".formatted(pattern, only ? "only" : "except", why)));
            }
        }
        if (Math.max(1, copy.sizeMin()) > copy.sizeMax()) {
            warnings.add("no file has a size from copy.size-min to copy.size-max, so nothing is copied: \"\" means no limit");
        }
        return warnings;
    }

    private static Optional<String> whyNoMatch(String glob, Path root, List<Path> mountPoints) {
        var names = List.of(glob.replaceFirst("^/", "").split("/", -1));
        if (glob.contains("\0") || names.stream().anyMatch(Set.of("", ".", "..")::contains)) {
            return Optional.of("no path has an empty name, . or .. in it: write the plain path from the volume's root");
        }
        var path = Path.of("");
        for (int i = 0; glob.contains("/") && i < names.size() && names.get(i).matches("[^*?\\[{\\\\]+"); i++) {
            path = path.resolve(names.get(i));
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
}
