package dev.cairn.tier;

import static com.typesafe.config.ConfigUtil.quoteString;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigException;
import com.typesafe.config.ConfigFactory;
import com.typesafe.config.ConfigParseOptions;
import com.typesafe.config.ConfigRenderOptions;
import dev.cairn.linux.FileNames;
import dev.cairn.proto.VerifyPass;
import dev.cairn.text.ConfigText;
import dev.cairn.tier.store.Bucket;
import dev.cairn.tier.store.HistoryPolicy;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileSystems;
import java.nio.file.Path;
import java.nio.file.PathMatcher;
import java.text.Normalizer;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/// What a tier copies and when, what it frees, and where its bucket is: `policy.conf` of the tier, which explains each setting. It checks
/// itself: whoever holds one may use it.
///
/// @param index see [Tier]
/// @param warnings about doubtful values that an older version accepted, and how they are read now
public record Policy(int index, Bucket bucket, Copying copy, Releasing release, Verifying verify, Duration keepDeleted,
        HistoryPolicy history, Duration pointEvery, List<String> warnings, SortedMap<String, Setting> settings) {
    /// @param json its value
    /// @param line the one that counts; 0 for a default
    public record Setting(String json, int line) {
        /// The value as an operator writes it.
        public String text() {
            return json.replaceFirst("^\"([\\w %.]+)\"$", "$1");
        }
    }

    /// A restore point expires after `history.keep`. None is made if it would expire before the next one is due.
    public boolean makesPoints() {
        return history.keep().compareTo(pointEvery) > 0;
    }

    public boolean isWritten(String name) {
        return settings.get(name).line() != 0;
    }

    /// Longer than any archive lives, and short enough to calculate with.
    public static final Duration FOREVER = Duration.ofDays(365_000);

    /// @param after  for how long nothing has changed a file by then
    /// @param only   empty: everything
    /// @param projects empty: all
    /// @param maxDelay  a change waits at most so long for its file to be quiet
    /// @param warnAfter the lag that raises a condition; zero: it follows from how agents run
    public record Copying(Duration after, Duration maxDelay, Duration warnAfter, List<PathPattern> only, List<PathPattern> except, long sizeMin,
            long sizeMax, Set<Long> projects) {
        public Copying {
            if (maxDelay.isZero()) maxDelay = Collections.max(List.of(Duration.ofHours(1), after.multipliedBy(10)));
            if (maxDelay.compareTo(after) < 0) throw new Invalid("copy.max-delay is shorter than copy.after: raise it, or set it to auto", null);
        }

        /// Another one means that files are wanted now which were passed over.
        public String fingerprint() {
            var widened = only.stream().anyMatch(pattern -> pattern.withoutDirectories().isPresent()) ? "**/" : "";
            if (!PathPattern.isAscii(only.toString())) widened += "NFC";
            return Integer.toHexString((only + widened + "|" + except + "|" + sizeMin + "|" + sizeMax + "|" + new TreeSet<>(projects)).hashCode());
        }

        public boolean wants(String path, long size, long project) {
            return size >= Math.max(1, sizeMin) && size <= sizeMax && covers(path, project);
        }

        public boolean covers(String path, long project) {
            return (projects.isEmpty() || projects.contains(project)) && coversPath(path);
        }

        public boolean wantsAll() {
            return only.isEmpty() && except.isEmpty() && projects.isEmpty() && sizeMin <= 1 && sizeMax == Long.MAX_VALUE;
        }

        /// A pattern sees U+FFFD for bytes that are not UTF-8, whether or not the caller has kept them.
        public boolean coversPath(String given) {
            var path = FileNames.hasEscapes(given) ? new String(FileNames.bytes(given), StandardCharsets.UTF_8) : given;
            return (only.isEmpty() || only.stream().anyMatch(pattern -> pattern.matches(path))) && except.stream().noneMatch(pattern -> pattern.matches(path));
        }
    }

    /// @param after           null: files are released for room only
    /// @param keepFreePercent of the data device
    /// @param copies          so many tiers must have a file's contents
    /// @param readsBack       a copy is confirmed by reading it, and not only by its size
    public record Releasing(Duration after, int keepFreePercent, int copies, boolean readsBack) {
        /// How much has to be released, in bytes.
        public long wanted(long totalBytes, long freeBytes) {
            return Math.max(0, totalBytes / 100 * keepFreePercent - freeBytes);
        }

        /// Files that were last used before this are released, whether room is needed or not.
        public long usedBefore(long nowSeconds) {
            return after == null ? -1 : nowSeconds - after.toSeconds();
        }
    }

    /// @param every null: agents do not verify
    public record Verifying(Duration every, int readPercent, long bytesPerSecond) {
        /// Whether an agent begins a new verification after this one.
        public boolean isDue(VerifyPass newest, long nowSeconds) {
            return newest.getStartedSec() == 0 || (newest.getFinishedSec() != 0 && Math.abs(nowSeconds - newest.getStartedSec()) >= every.toSeconds());
        }
    }

    /// This policy, wanting copies in at least so many tiers.
    public Policy withCopies(int copies) {
        var stricter = new Releasing(release.after, release.keepFreePercent, Math.max(copies, release.copies), release.readsBack);
        return new Policy(index, bucket, copy, stricter, verify, keepDeleted, history, pointEvery, warnings, settings);
    }

    /// Means a file or directory and everything below it: by its path from the volume's root when there is a `/`, or by its name.
    public static final class PathPattern {
        /// As in git, `**/` stands for any number of directories. Java's globs want at least one.
        private static final Pattern ANY_DIRECTORIES = Pattern.compile("(?<![^/{,])(\\*\\*/)+");

        private final String glob;
        private final List<PathMatcher> matchers;

        PathPattern(String text) {
            // Shells complete a directory's name with a slash, and find(1) begins its paths with a dot.
            var rooted = text.startsWith("./") ? text.substring(1) : text;
            glob = rooted.matches("/+") ? "*" : rooted.endsWith("/") ? "/" + rooted.replaceAll("^/+|/+$", "") : rooted;
            matchers = Stream.of(glob, composed(glob)).distinct().flatMap(form -> javaGlobs(form.replaceFirst("^/", "")))
                    .map(one -> FileSystems.getDefault().getPathMatcher("glob:" + one)).toList();
        }

        /// With and without each `**/`. Braces cannot say that, because they do not nest.
        private static Stream<String> javaGlobs(String glob) {
            var found = ANY_DIRECTORIES.matcher(glob);
            if (!found.find()) return Stream.of(glob);
            var head = glob.substring(0, found.start());
            return javaGlobs(glob.substring(found.end())).flatMap(tail -> Stream.of(head + tail, head + "**/" + tail));
        }

        /// What the pattern means where `**/` stands for no directory. Agents before version 0.6 do not match that.
        Optional<String> withoutDirectories() {
            var found = ANY_DIRECTORIES.matcher(glob);
            return found.find() ? Optional.of(found.replaceAll("").replaceFirst("^/?", "/")) : Optional.empty();
        }

        static boolean isAscii(String text) {
            return text.chars().allMatch(letter -> letter < 128);
        }

        static String composed(String text) {
            return Normalizer.normalize(text, Normalizer.Form.NFC);
        }

        /// Keyboards write an accented letter as one character, and macOS as a letter and an accent. Both look the same.
        boolean matches(String path) {
            return matchesExactly(path) || (!isAscii(glob) && matchesExactly(composed(path)));
        }

        private boolean matchesExactly(String path) {
            var whole = Path.of(path);
            for (int names = 1; names <= whole.getNameCount(); names++) {
                var part = glob.contains("/") ? whole.subpath(0, names) : whole.getName(names - 1);
                if (matchers.stream().anyMatch(matcher -> matcher.matches(part))) return true;
            }
            return false;
        }

        @Override
        public String toString() {
            return glob;
        }
    }

    /// The message says what is wrong with which setting.
    public static final class Invalid extends RuntimeException {
        Invalid(String message, Throwable cause) {
            super(message, cause);
        }
    }

    private static final String BUILT_IN = "the defaults";
    /// With the time for renewals, that stays below the hundred years that S3 allows.
    private static final Duration LOCKED_KEEP_MAX = Duration.ofDays(60 * 366);
    private static final Pattern PERCENT = Pattern.compile("([0-9]{1,2})\\h*%");

    public static Policy parse(String text) {
        return parse(text, true);
    }

    /// @param strict false for a tier that an older version made: doubtful values get their safest meaning and a warning
    public static Policy parse(String text, boolean strict) {
        try {
            var defaults = ConfigFactory.parseString(DEFAULTS, ConfigParseOptions.defaults().setOriginDescription(BUILT_IN));
            var config = ConfigText.parse(text).withFallback(defaults).resolve();
            for (var setting : config.entrySet()) if (!defaults.hasPath(setting.getKey())) throw new Invalid("there is no setting " + setting.getKey(), null);
            var bucket = Bucket.of(config.getString("bucket.url"), config.getString("bucket.endpoint"), config.getString("bucket.region"),
                    config.getString("bucket.storage-class"), config.getString("bucket.credentials"))
                    .withId(config.getString("bucket.id")).withKey(config.getString("bucket.key")).withCompression(isCompressed(config))
                    .withBulkThaws(new PolicyValues(config, strict).choice("bucket.retrieval", "standard", "bulk").equals("bulk"));
            var values = new PolicyValues(config, strict);
            var copy = new Copying(values.delay("copy.after"), delayOrAuto(config, values, "copy.max-delay"), delayOrAuto(config, values, "copy.warn-after"),
                    values.patterns("copy.only"), values.patterns("copy.except"),
                    values.size("copy.size-min", 0), values.size("copy.size-max", Long.MAX_VALUE), Set.copyOf(config.getLongList("copy.projects")));
            var releaseAfter = values.lifetime("release.after", "never");
            values.warnOfBareZero("release.after", "files are released as soon as they are copied; write never to keep them, or 0s if you mean it");
            var release = new Releasing(releaseAfter.equals(FOREVER) ? null : releaseAfter, percent(config, "release.keep-free"),
                    values.number("release.copies", TierDirectory.INDEX_MAX), values.choice("release.confirm", "size", "read").equals("read"));
            var every = values.interval("verify.every");
            var verify = new Verifying(every.equals(FOREVER) ? null : every, values.share("verify.read"), values.rate("verify.rate"));
            var history = history(values, bucket);
            var keepDeleted = isSet(config, "history.keep") && !isSet(config, "deleted.keep") ? history.keep() : values.lifetime("deleted.keep", "forever");
            var settings = new TreeMap<String, Setting>();
            config.entrySet().forEach(one -> settings.put(one.getKey(), new Setting(one.getValue().render(ConfigRenderOptions.concise()),
                    isSet(config, one.getKey()) ? one.getValue().origin().lineNumber() : 0)));
            return new Policy(config.getInt("index"), bucket, copy, release, verify, keepDeleted, history,
                    values.snapshotInterval("history.point-every"), values.warnings(), settings);
        } catch (ConfigException e) {
            throw new Invalid(ConfigText.reason(e), e);
        } catch (IllegalArgumentException e) {
            throw new Invalid(e.getMessage(), e);
        }
    }

    /// Returns zero for `auto`.
    private static Duration delayOrAuto(Config config, PolicyValues values, String name) {
        if (config.getString(name).equals("auto")) return Duration.ZERO;
        var delay = config.getString(name).equals("never") ? FOREVER : values.delay(name);
        if (delay.toSeconds() == 0) throw new Invalid(name + " is less than a second: want a time such as 2 hours, auto or never", null);
        return delay;
    }

    private static boolean isSet(Config config, String name) {
        return !config.getValue(name).origin().description().startsWith(BUILT_IN);
    }

    private static HistoryPolicy history(PolicyValues values, Bucket bucket) {
        var lock = HistoryPolicy.Lock.valueOf(values.choice("history.lock", "none", "governance", "compliance").toUpperCase(Locale.ROOT));
        var history = new HistoryPolicy(values.lifetime("history.keep", "forever"), lock);
        if (history.locks() && bucket.isDirectory()) throw new Invalid("history.lock needs an S3 bucket with Object Lock: set it to none for a directory", null);
        if (history.locks() && history.keep().compareTo(LOCKED_KEEP_MAX) > 0)
            throw new Invalid("history.lock cannot be taken back, so it needs a history.keep with a unit and of at most 60 years", null);
        return history;
    }

    private static boolean isCompressed(Config config) {
        var name = config.getString("bucket.compression");
        if (!name.equals("zstd") && !name.equals("none")) throw new Invalid("bucket.compression is '" + name + "': want zstd or none", null);
        return name.equals("zstd");
    }

    private static int percent(Config config, String name) {
        var match = PERCENT.matcher(config.getString(name));
        if (!match.matches()) throw new Invalid(name + " is '" + config.getString(name) + "': want a part of the data device, as in 10%", null);
        return Integer.parseInt(match.group(1));
    }

    private static final String DEFAULTS = """
            index = 0
            bucket { url = "", endpoint = "", region = "us-east-1", storage-class = "", credentials = "", id = "", key = "", compression = none, retrieval = standard }
            copy { after = 1 minute, max-delay = auto, warn-after = auto, only = [], except = [], size-min = 0, size-max = "", projects = [] }
            release { after = never, keep-free = 10%, copies = 1, confirm = size }
            verify { every = never, read = 5%, rate = 50M }
            deleted { keep = 30 days }
            history { keep = 0, lock = none, point-every = 1 day }
            """;

    /// Older agents refuse a setting that they do not know. So a policy has `key`, `id` and `compression` only if they must stay away.
    private static String bucketText(Bucket bucket) {
        var text = "url = " + quoteString(bucket.url()) + "\n";
        if (bucket.isDirectory()) {
            text += """
                    # Agents take the directory for not mounted unless its file cairn-store has this id.
                    id = %s
                    """.formatted(quoteString(bucket.id()));
        } else {
            text += """
                    # Empty: Amazon's of the region.
                    endpoint = %s
                    region = %s
                    # For example STANDARD_IA, GLACIER_IR or DEEP_ARCHIVE. What has to thaw is asked for, and readers wait. Empty: the bucket's default.
                    storage-class = %s
                    # A file on the agents' machines, as ~/.aws/credentials. Empty: they look where Amazon's tools do, first in the environment.
                    credentials = %s
                    """.formatted(quoteString(bucket.endpoint()), quoteString(bucket.region()), quoteString(bucket.storageClass()), quoteString(bucket.credentials()));
        }
        if (!bucket.key().isEmpty()) {
            text += """
                    # The key file on the agents' machines. Without the key nothing in the bucket can be read.
                    key = %s
                    """.formatted(quoteString(bucket.key()));
        }
        text += "# With zstd, new copies are compressed. Copies of both kinds stay readable.\n";
        return (text + (bucket.compressed() ? "compression = zstd" : "# compression = zstd")).indent(2).stripTrailing();
    }

    private static final String RELEASE_TEXT = """
              # A file's blocks are freed only when so many tiers have it. The highest number of all tiers holds.
              copies = 1
              # Before that, the agent asks the store for the copy's "size", or it will "read" the whole copy back.
              confirm = size
            """;

    private static final String VERIFY_TEXT = """
            # So often (or never) an agent looks for every object, and reads a share of the contents, at most so much per second.
            # Providers charge for requests and downloads. Cold objects are not thawed.
            verify {
              every = 30 days
              read = 5%
              rate = 50M
            }
            """;

    /// Agents before version 0.4 refuse these settings, so they delete no history.
    static final String HISTORY_TEXT = """

            # Replaced and deleted files stay for this long (or forever): see "cairn tier versions" and "cairn tier restore --at".
            # A shorter time holds after a week, or after "cairn tier confirm".
            history.keep = 30 days
            # With governance or compliance, the bucket's Object Lock guards the history against root on this volume.
            # Each lock lasts up to one and a half times history.keep, and nobody can end one in compliance mode.
            history.lock = none
            # So often (or never) the tier gets a restore point: the whole volume at one moment. Agents before version 0.6 refuse this line.
            # history.point-every = 1 day
            """;

    /// The text of a new tier's policy on a volume before format 4.
    public static String text(int index, Bucket bucket) {
        return text(index, bucket, false);
    }

    /// Each setting stands once, because a later line would override what the operator changes in an earlier one.
    ///
    /// @param format4 with the settings that agents of older formats would refuse
    public static String text(int index, Bucket bucket, boolean format4) {
        return """
                # What this tier copies and when, and what it frees. Agents follow a change within a minute.
                # Times need a unit: seconds, minutes, hours, days, weeks, months or years.

                bucket {
                %s
                }

                copy {
                  # A file is copied when nothing has changed it for so long.
                  after = 1 minute
                  # Files and directories with all that is below them: by their path from the volume's root ("/projects", "home/*/raw"), or by their
                  # name ("*.tif"). Empty: everything.
                  only = []
                  except = []
                  # With B, K, M, G or T. Empty: any.
                  size-min = 0
                  size-max = ""
                  # Numbers, as "cairn project" has them. Empty: all.
                  projects = []
                }

                # The blocks of files that have been copied are freed: those that have not been used for so long ("30 days", or never), and
                # the longest unused ones while less than this part of the data device is free.
                release {
                  after = never
                  keep-free = 10%%
                %s}

                # "cairn undelete" brings a file back for this long (or forever). Default: history.keep, or else 30 days.
                # deleted.keep = 30 days

                # The tier's number on this volume. It stays as it is.
                index = %d
                """.formatted(bucketText(bucket), format4 ? RELEASE_TEXT : "", index) + (format4 ? VERIFY_TEXT + HISTORY_TEXT : "");
    }
}
