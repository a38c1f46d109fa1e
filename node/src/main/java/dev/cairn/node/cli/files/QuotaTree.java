package dev.cairn.node.cli.files;

import dev.cairn.filesystem.Inode;
import dev.cairn.linux.HeldFile;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.node.config.Advice;
import dev.cairn.proto.AdminReply;
import dev.cairn.proto.StatMore;
import dev.cairn.proto.StatMoreReply;
import dev.cairn.proto.SumTree;
import dev.cairn.proto.TotalCounts;
import dev.cairn.transaction.Total;
import dev.cairn.trees.tree.TreeProjects;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.NullMarked;

/// Finds the project that `cairn quota --tree` means. No other tree may be in that project.
@NullMarked
record QuotaTree(VolumeCommand command, Path top) {
    /// For users other than root, the result finds nothing.
    static TreeProjects projects(VolumeCommand command, Path at) {
        return new TreeProjects(request ->
                command.tryAsk(at, body -> body.mergeFrom(request.build())).orElse(AdminReply.getDefaultInstance()));
    }

    /// @param assigns whether a tree without a project gets one
    long project(boolean assigns) throws IOException {
        var dir = command.statMore(top);
        long project = dir.getProject() == 0 ? unusedId(dir.getIno(), assigns) : ownId(dir);
        if (assigns) {
            try (var held = HeldFile.open(top)) {
                TreeProjects.markTop(held, project);
            }
            if (dir.getProject() == 0) {
                new ProjectChange(command, top, project, true).applyToTree();
            }
        }
        return project;
    }

    /// A tree keeps its project when its limits end, and so stays outside the quota around it.
    void warnIfOutsideOuterQuota() {
        var dir = command.statMore(top);
        if (dir.getIno() == Inode.ROOT_INO) {
            return;
        }
        command.tryAsk(top.resolve(".."), request -> request.setStatMore(StatMore.getDefaultInstance()))
                .map(reply -> reply.getStatMore().getProject())
                .filter(outer -> outer != dir.getProject() && !totals(outer, true).isEmpty())
                .ifPresent(outer -> command.progress().warn(
                        "%s has no limits now, and does not count for the quota above it; 'cairn project %s -r %s' makes it count"
                                .formatted(top, Long.toUnsignedString(outer), Advice.quote(top))));
    }

    /// Limits without files may wait for a tree that a promotion or a restore will bring. But an operator who has taken a tree out of its
    /// project can still list and remove them.
    private long unusedId(long ino, boolean avoidsLimits) {
        long id = ino;
        while (files(id) > 0 || (avoidsLimits && !totals(id, true).isEmpty())) {
            id = TreeProjects.nextId(id, ino);
        }
        return id;
    }

    private long ownId(StatMoreReply dir) throws IOException {
        long project = dir.getProject();
        var projects = projects(command, top);
        var path = projects.volume().findPath(dir.getIno(), _ -> true);
        if (path == null ? project != dir.getIno() : !projects.isTop(dir)) {
            throw refusal("belongs to project " + Long.toUnsignedString(project));
        }
        var known = projects.topOf(project);
        if (path != null && (known == null ? hasFilesOutside(project) : !known.equals(path))) {
            throw refusal("shares project %s with %s"
                    .formatted(Long.toUnsignedString(project), known == null ? "other files" : "/" + known));
        }
        return project;
    }

    /// The project is counted before and after the tree, because users may create or delete files meanwhile.
    private boolean hasFilesOutside(long project) {
        long before = files(project);
        long inside = command.ask(top, request -> request.setSumTree(SumTree.getDefaultInstance())).getSumTree().getFiles();
        return Math.min(before, files(project)) > inside;
    }

    private CommandFailure refusal(String why) {
        return new CommandFailure("%s %s: limit that project with --project, or take the tree out of it with 'cairn project 0 -r %s'"
                .formatted(top, why, Advice.quote(top)));
    }

    private long files(long project) {
        return totals(project, false).stream().mapToLong(total -> total.getCounts(Total.FILES)).sum();
    }

    private List<TotalCounts> totals(long project, boolean onlyLimited) {
        var key = new Total(TotalCounts.Kind.PROJECT, project);
        return command.totals(top, key, key, onlyLimited);
    }
}
