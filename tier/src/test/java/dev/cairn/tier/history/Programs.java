package dev.cairn.tier.history;

import dev.cairn.filesystem.values.Flags;
import java.util.List;
import java.util.SplittableRandom;

/// Programs that never all rest.
final class Programs {
    /// These paths exist after every step.
    static final List<String> LASTING = List.of("logs/app.log", "logs/app.log.1", "home/report", "home/database", "site/index",
            "backup/daily.0/old", "backup/daily.0/new");

    private final FeedVolume volume;
    private final SplittableRandom random;
    private String inbox = "New folder";
    private int serial;

    Programs(FeedVolume volume, SplittableRandom random) {
        this.volume = volume;
        this.random = random;
        List.of("logs", "home", "site", "backup", "backup/daily.0", inbox).forEach(volume::mkdir);
        LASTING.forEach(volume::write);
    }

    /// What happens every few seconds.
    void keepBusy() {
        volume.write("logs/app.log");
        volume.write("home/database");
        save("home/report");
    }

    void doOneThing() {
        switch (random.nextInt(10)) {
            case 0 -> rotateLog();
            case 1 -> rotateBackups();
            case 2 -> {
                var renamed = "scans-" + ++serial;
                volume.rename(inbox, renamed, 0);
                inbox = renamed;
            }
            case 3 -> publishSite();
            case 4 -> save("home/report");
            case 5 -> volume.write("home/quiet-" + random.nextInt(4));
            case 6 -> volume.names(inbox).forEach(name -> volume.remove(inbox + "/" + name));
            case 7 -> volume.write("logs/app.log.1");
            default -> volume.write(inbox + "/" + ++serial);
        }
        mayCommit();
    }

    private void mayCommit() {
        if (random.nextBoolean()) {
            volume.commit();
        }
    }

    private void save(String path) {
        volume.write(path + ".tmp");
        mayCommit();
        volume.rename(path + ".tmp", path, 0);
    }

    private void rotateLog() {
        volume.rename("logs/app.log.1", "logs/app.log.2", 0);
        volume.rename("logs/app.log", "logs/app.log.1", 0);
        volume.write("logs/app.log");
    }

    /// As rsnapshot does it.
    private void rotateBackups() {
        volume.remove("backup/daily.2");
        if (volume.find("backup/daily.1") != 0) {
            volume.rename("backup/daily.1", "backup/daily.2", 0);
        }
        mayCommit();
        volume.mkdir("backup/daily.1");
        volume.names("backup/daily.0").forEach(name -> volume.link("backup/daily.0/" + name, "backup/daily.1/" + name));
        save("backup/daily.0/new");
    }

    private void publishSite() {
        volume.mkdir("site.new");
        volume.write("site.new/index");
        mayCommit();
        volume.rename("site.new", "site", Flags.RENAME_EXCHANGE);
        mayCommit();
        volume.remove("site.new");
    }
}
