package dev.cairn.node.cli;

import java.util.List;
import picocli.CommandLine;

/// The table of contents of `cairn --help`, and the examples with which a command's own help ends.
final class CommandIndex {
    /// @param examples the words that follow the command's name
    record Entry(String name, String summary, List<String> examples) {}

    record Section(String heading, List<Entry> entries) {}

    static final List<Section> SECTIONS = List.of(
            section("Everyday",
                    entry("up", "Makes, joins or starts a volume, and mounts it", "/archive",
                            "--listen a --device /dev/sdb --at-boot /archive",
                            "--join TOKEN --listen b --device /dev/sdb --at-boot /archive"),
                    entry("down", "Unmounts, commits and stops the node", "", "/archive", "--state /srv/second-volume"),
                    entry("status", "Shows the cluster, what is wrong, and what to do", "", "/archive", "--json"),
                    entry("top", "Shows who uses the cluster, holds locks, or keeps deleted files", "/archive", "--json"),
                    entry("df", "Shows the space of data and of metadata", "-h /archive"),
                    entry("usage", "Shows what a tree, user, group or project uses, without a scan", "-h /archive/projects"),
                    entry("snapshot", "Creates, compares, restores and schedules snapshots", "create monday /archive", "list -h /archive",
                            "diff monday /archive/photos", "restore monday /archive/photos",
                            "delete monday /archive", "schedule --hourly 24 --daily 7 /archive"),
                    entry("versions", "Lists a file's versions in snapshots and tiers", "/archive/report.odt"),
                    entry("scrub", "Verifies all checksums, and heals bad blocks", "start --wait /archive", "status /archive",
                            "stop /archive")),
            section("Disks and machines",
                    entry("device", "Lists, adds, replaces and removes disks", "list /archive", "add /dev/sdc /archive",
                            "replace 3 /dev/sdd /archive", "remove --dry-run 4 /archive"),
                    entry("copies", "Shows or sets replicas or parity, and the rate of rebuilds", "--data 3 /archive",
                            "--data 4+2 /archive"),
                    entry("resize", "Grows into disks that were enlarged", "/archive"),
                    entry("invite", "Prints a token with which one more machine joins", "/archive"),
                    entry("retire", "Takes a machine out of the cluster", "/archive"),
                    entry("secret", "Prints or changes the volume's secret", "--new --dry-run /archive"),
                    entry("notify", "Sends a test of the messages about problems", "--test /archive"),
                    entry("restart", "Restarts the node with the installed version, and keeps the mount", "/archive"),
                    entry("upgrade", "Raises the volume's format", "/archive")),
            section("Files",
                    entry("changes", "Lists what was created, changed, renamed and deleted", "--since 0 /archive"),
                    entry("find", "Finds files as find(1) does, inside the volume", "/archive -name '*.tif' -mtime -2"),
                    entry("quota", "Limits the space and the files of a user, group, project or tree",
                            "set --user alice --size 2T /archive", "list /archive"),
                    entry("project", "Assigns a directory to a project"),
                    entry("retain", "Makes files immutable until a date", "--until 2035-12-31 -r /archive/records"),
                    entry("sum", "Prints or checks the SHA-256 of files", "--check -r /archive/photos"),
                    entry("compare", "Proves that two trees are equal", "/old /archive/old"),
                    entry("sync", "Makes all changes through a mount durable", "/archive"),
                    entry("bench", "Measures the speed of directories, side by side", "/archive /var/tmp")),
            section("Tiers",
                    entry("tier", "Copies files to S3 or a directory; verifies and restores them",
                            "add cold s3://archive/volume1 /archive",
                            "run cold /archive", "status /archive", "verify cold /archive --read 10%",
                            "versions cold /archive/report.odt", "restore cold /new", "extract --to /srv/rescued s3://archive/volume1"),
                    entry("stage", "Brings offline contents back", "-r /archive/photos"),
                    entry("audit", "Shows when each file was last found sound, on disk and in tiers", "-r /archive/photos")),
            section("Recovery",
                    entry("mirror", "Keeps a copy at a second site, and promotes it", "pull a:/archive /mirror/archive",
                            "status /mirror", "verify /mirror/archive", "promote /mirror/archive"),
                    entry("undelete", "Brings deleted files back from a tier", "--list /archive", "-r /archive/photos"),
                    entry("check", "Checks the metadata, or repairs a stopped volume", "/archive", "--repair"),
                    entry("recover", "Brings a stopped volume back from its disks", "/dev/sdb /dev/sdc"),
                    entry("acknowledge", "Ends the warning that a node has crashed", "/archive"),
                    entry("recount", "Corrects the totals of usage and quotas", "/archive")),
            section("Clients, services and shared devices (SAN)",
                    entry("mount", "Mounts over the network, or from two devices", "-o secret=/root/archive.secret a,b,c:/ /archive"),
                    entry("umount", "Unmounts and commits", "/archive"),
                    entry("client", "Adds, lists and revokes read-only keys", "add --read-only render7 /archive", "list /archive",
                            "revoke render7 /archive"),
                    entry("gateway", "Serves SMB, NFS and S3 at one address that fails over", "enable --smb --nfs 192.0.2.10 /archive",
                            "user add --groups team alice /archive", "reload /archive", "move /archive"),
                    entry("node", "Runs a node in the foreground, from a configuration file", "/etc/cairn/archive.conf"),
                    entry("mkfs", "Makes a volume on a metadata and a data device", "-Q 0,a -Q 1,b -Q 2,c /dev/fast /dev/large"),
                    entry("quorum", "Adds, replaces, removes and moves quorum slots"),
                    entry("fence", "Confirms that a machine is off", "--slot 2")),
            section("Low level, from scoutfs",
                    entry("stat", "Prints a file's versions and block counts"),
                    entry("statfs", "Prints a volume's identity, format and size"),
                    entry("fiemap", "Prints where a file's blocks are"),
                    entry("walk-inodes", "Lists inodes in the order of their changes"),
                    entry("ino-path", "Prints the paths of an inode"),
                    entry("get-referring-entries", "Prints the directory entries of an inode"),
                    entry("release", "Frees the blocks of an archived file"),
                    entry("data-waiting", "Lists the calls that wait for offline contents"),
                    entry("data-wait-err", "Fails the calls that wait for offline contents"),
                    entry("punch-offline", "Turns offline blocks into holes"),
                    entry("move-blocks", "Moves blocks from one file to another"),
                    entry("get-attr-x", "Prints a file's archive attributes"),
                    entry("set-attr-x", "Sets a file's archive attributes"),
                    entry("setattr", "Sets them with scoutfs' option names"),
                    entry("search-xattrs", "Lists the inodes that have a 'srch.' xattr"),
                    entry("list-hidden-xattrs", "Lists a file's 'hide.' xattrs"),
                    entry("read-xattr-totals", "Prints the sums of 'totl.' xattrs"),
                    entry("read-xattr-index", "Lists inodes by their 'indx.' xattrs")));

    private static final int NAME_COLUMNS_MIN = 8;

    private CommandIndex() {}

    private static Section section(String heading, Entry... entries) {
        return new Section(heading, List.of(entries));
    }

    private static Entry entry(String name, String summary, String... examples) {
        return new Entry(name, summary, List.of(examples));
    }

    static void addTo(CommandLine cairn) {
        var sections = cairn.getHelpSectionMap();
        sections.remove(CommandLine.Model.UsageMessageSpec.SECTION_KEY_COMMAND_LIST_HEADING);
        sections.put(CommandLine.Model.UsageMessageSpec.SECTION_KEY_COMMAND_LIST, _ -> text());
        for (var section : SECTIONS) {
            for (var entry : section.entries()) {
                var command = cairn.getSubcommands().get(entry.name());
                if (command != null) {
                    var name = command.getCommandSpec().qualifiedName();
                    addExamples(command, entry.examples().stream().map(words -> (name + " " + words).strip()).toList());
                }
            }
        }
    }

    private static void addExamples(CommandLine command, List<String> examples) {
        var spec = command.getCommandSpec();
        // picocli takes each line for a format string.
        var own = examples.stream().filter(example -> example.startsWith(spec.qualifiedName()))
                .map(example -> "  " + example.replace("%", "%%")).toArray(String[]::new);
        if (own.length > 0) {
            spec.usageMessage().footerHeading(own.length == 1 ? "%nExample:%n" : "%nExamples:%n").footer(own);
        }
        command.getSubcommands().values().forEach(subcommand -> addExamples(subcommand, examples));
    }

    private static String text() {
        var text = new StringBuilder();
        for (var section : SECTIONS.subList(0, SECTIONS.size() - 1)) {
            int columns = section.entries().stream().mapToInt(entry -> entry.name().length()).reduce(NAME_COLUMNS_MIN, Math::max);
            text.append('\n').append(section.heading()).append(":\n");
            for (var entry : section.entries()) {
                text.append("  ").append(entry.name()).repeat(' ', columns + 2 - entry.name().length());
                text.append(entry.summary()).append('\n');
            }
        }
        // Few people need the low-level commands, so they get only their names.
        var lowLevel = SECTIONS.getLast();
        var names = String.join(", ", lowLevel.entries().stream().map(Entry::name).toList());
        return text + "\n" + lowLevel.heading() + ":\n" + names.replaceAll("(.{1,78})(?: |$)", "  $1\n");
    }
}
