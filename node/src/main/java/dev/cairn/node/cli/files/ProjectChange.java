package dev.cairn.node.cli.files;

import dev.cairn.linux.HeldFile;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.proto.SetProject;
import dev.cairn.proto.StatMoreReply;
import dev.cairn.proto.TotalCounts;
import dev.cairn.proto.TotalCounts.Kind;
import dev.cairn.transaction.Total;
import dev.cairn.trees.tree.TreeProjects;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import org.jspecify.annotations.NullMarked;

/// Puts files into a project. A file has only one project, so each such change could end a quota. This class therefore leaves the trees
/// with a quota alone, and names every quota that it meets.
@NullMarked
final class ProjectChange {
    private final VolumeCommand command;
    private final Path top;
    private final long project;
    private final boolean keepsAllQuotas;
    /// The other projects that have limits.
    private final Set<Long> limited;
    private final Set<Long> named = new TreeSet<>();

    /// @param keepsAllQuotas otherwise files do leave a project that was limited with `--project`, or that of the top itself
    ProjectChange(VolumeCommand command, Path top, long project, boolean keepsAllQuotas) {
        this.command = command;
        this.top = top;
        this.project = project;
        this.keepsAllQuotas = keepsAllQuotas;
        limited = command.totals(top, new Total(Kind.PROJECT, 0), new Total(Kind.PROJECT, -1), true).stream().map(TotalCounts::getId)
                .filter(id -> id != project).collect(Collectors.toSet());
    }

    void applyToTop() {
        apply(top, List.of());
    }

    void applyToTree() throws IOException {
        FilesBelow.change(top, this::keepsItsQuota, this::apply);
    }

    private boolean keepsItsQuota(Path dir) {
        if (limited.isEmpty()) {
            return false;
        }
        var stat = command.statMore(dir);
        boolean keeps = limited.contains(stat.getProject()) && (keepsAllQuotas || isTree(dir, stat));
        if (keeps) {
            command.progress().warn("%s keeps its own quota, so its files do not count for %s".formatted(dir, top));
        }
        return keeps;
    }

    private static boolean isTree(Path dir, StatMoreReply stat) {
        try (var held = HeldFile.open(dir)) {
            return TreeProjects.isMarked(held, stat.getIno(), stat.getProject());
        } catch (IOException e) {
            throw new CommandFailure(dir + ": cannot tell whether it has a quota: " + e.getMessage(), e);
        }
    }

    private void apply(Path at, List<Long> inos) {
        var moved = inos;
        var left = new TreeSet<Long>();
        if (!limited.isEmpty()) {
            var stats = inos.isEmpty() ? List.of(command.statMore(at))
                    : inos.stream().flatMap(ino -> command.statMore(at, ino).stream()).toList();
            stats.stream().map(StatMoreReply::getProject).filter(limited::contains).forEach(left::add);
            moved = stats.stream().filter(stat -> !keepsAllQuotas || !left.contains(stat.getProject())).map(StatMoreReply::getIno).toList();
        }
        if (limited.isEmpty() || !moved.isEmpty()) {
            var set = SetProject.newBuilder().setProject(project).addAllInos(inos.isEmpty() ? inos : moved);
            command.ask(at, request -> request.setSetProject(set));
        }
        left.removeAll(named);
        named.addAll(left);
        for (long other : left) {
            command.progress().warn((keepsAllQuotas ? "some files in %s keep the quota of project %s, and count only there"
                    : "files in %s no longer count for the quota of project %s").formatted(top, Long.toUnsignedString(other)));
        }
    }
}
