package dev.cairn.it.stress;

import static dev.cairn.it.posix.Linux.EPERM;
import static dev.cairn.it.posix.Linux.KEEP_SIZE;
import static dev.cairn.it.posix.Linux.O_RDWR;
import static dev.cairn.it.posix.Linux.PUNCH_HOLE;
import static dev.cairn.it.posix.Posix.SELF;

/// Retains files. [NameSteps] expects EPERM for them, and [ArchiveSteps] releases them like any other.
final class RetentionSteps {
    private RetentionSteps() {}

    /// Nothing changes the file afterwards, not even a descriptor or a mapping that is older than the retention.
    static void retain(Run run) {
        var target = run.anyChangeableFile();
        int size = target.file().bytes.length;
        if (size == 0) return;
        ReadSteps.compare(run, target);
        var file = Descriptor.open(target.path(), O_RDWR);
        try (var mapping = Mapping.writable(file, size)) {
            run.nodes.cairn(run.anyNode(), "retain", "--until", "2099-12-31", "tree/" + target.name()).orFail();
            target.file().retained = true;
            var path = run.tree(run.anyNode()).resolve(target.name()).toString();
            Answers.is("open of a retained file for writing", SELF.open(path, O_RDWR, 0), -EPERM);
            Answers.is("truncate", SELF.truncate(path, 0), -EPERM);
            Answers.is("punch", SELF.fallocate(file.fd(), PUNCH_HOLE | KEEP_SIZE, 0, size), -EPERM);
            Answers.is("write", file.write(0, run.anyBytes(run.anyLength(size))), -EPERM);
            ReadSteps.compare(run, target);
            // FUSE cannot refuse the store itself.
            mapping.store(0, run.anyBytes(run.anyLength(size)));
            Answers.is("msync", mapping.msync(), -EPERM);
        }
        file.closeAfter(EPERM);
        ReadSteps.compare(run, target);
    }

    static void end(Run run) {
        var retained = run.model.files.keySet().stream().filter(name -> run.model.files.get(name).retained).toList();
        if (retained.isEmpty()) return;
        var target = run.target(run.anyNode(), run.anyOf(retained));
        run.nodes.cairn(target.node(), "retain", "--end", target.path()).orFail();
        target.file().retained = false;
    }
}
