package dev.cairn.tier;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigException;
import com.typesafe.config.ConfigFactory;
import dev.cairn.text.Ages;
import dev.cairn.text.Bytes;
import dev.cairn.tier.Policy.PathPattern;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.ToLongFunction;
import java.util.regex.Pattern;
import java.util.regex.PatternSyntaxException;

/// Reads the times, sizes and patterns of a [Policy].
///
/// Older versions accepted values that hardly mean what their author wanted: `deleted.keep = 90` was 90 milliseconds. A strict reader
/// refuses them. A lenient one warns, and takes the meaning that loses no data.
final class PolicyValues {
    private static final Pattern TIME = Pattern.compile("([-+]?[0-9]*\\.?[0-9]+(?:e[0-9]+)?)([a-z]*)");
    private static final String WANT_TIME = "want a number with seconds, minutes, hours, days, weeks, months or years, as in 90 days";

    private final Config config;
    private final boolean strict;
    private final List<String> warnings = new ArrayList<>();

    private record Time(double number, String unit) {
        boolean isDoubtful() {
            return number < 0 || (number > 0 && unit.isEmpty());
        }
    }

    PolicyValues(Config config, boolean strict) {
        this.config = config;
        this.strict = strict;
    }

    List<String> warnings() {
        return List.copyOf(warnings);
    }

    /// A time before something is saved: shorter is safer.
    Duration delay(String name) {
        var time = time(name);
        if (time.isDoubtful()) {
            doubt(name, WANT_TIME, time.number < 0 ? "0 seconds" : "milliseconds");
        }
        return time.number < 0 ? Duration.ZERO : duration(name, time);
    }

    /// A time before something is taken away: longer is safer.
    ///
    /// @param endless the setting's word for [Policy#FOREVER]
    Duration lifetime(String name, String endless) {
        if (compact(name).equals(endless)) {
            return Policy.FOREVER;
        }
        var time = time(name);
        // Minutes or months?
        if (time.isDoubtful() || (time.number > 0 && time.unit.equals("m"))) {
            doubt(name, WANT_TIME + ", or " + endless, endless);
            return Policy.FOREVER;
        }
        return duration(name, time);
    }

    private Time time(String name) {
        var match = TIME.matcher(compact(name));
        if (!match.matches()) {
            return new Time((double) Ages.parse(compact(name)).orElseThrow(() -> invalid(name, WANT_TIME)).toSeconds(), "s");
        }
        return new Time(Double.parseDouble(match.group(1)), match.group(2));
    }

    /// Months and years have their greatest length, so nothing expires before the calendar says so.
    private Duration duration(String name, Time time) {
        Duration unit;
        try {
            unit = switch (time.unit) {
                case "sec", "secs" -> Duration.ofSeconds(1);
                case "min", "mins" -> Duration.ofMinutes(1);
                case "w", "week", "weeks" -> Duration.ofDays(7);
                case "mo", "month", "months" -> Duration.ofDays(31);
                case "y", "year", "years" -> Duration.ofDays(366);
                default -> ConfigFactory.parseMap(Map.of("unit", "1" + time.unit)).getDuration("unit");
            };
        } catch (ConfigException e) {
            throw invalid(name, WANT_TIME);
        }
        return Duration.ofMillis(Math.min(Policy.FOREVER.toMillis(), Math.round(time.number * unit.toNanos() / 1e6)));
    }

    long size(String name, long bytesIfEmpty) {
        return size(name, bytesIfEmpty, Bytes::parse);
    }

    private long size(String name, long bytesIfEmpty, ToLongFunction<String> parser) {
        var text = compact(name);
        var want = "want a number with B, K, M, G or T, as in 10M";
        if (text.matches("0*[1-9][0-9]*")) {
            doubt(name, want, "bytes");
        }
        try {
            return text.isEmpty() ? bytesIfEmpty : parser.applyAsLong(text);
        } catch (IllegalArgumentException e) {
            throw invalid(name, want);
        }
    }

    int number(String name, int max) {
        var text = compact(name);
        if (!text.matches("[1-9][0-9]{0,8}") || Integer.parseInt(text) > max) {
            throw invalid(name, "want a number from 1 to " + max);
        }
        return Integer.parseInt(text);
    }

    String choice(String name, String... words) {
        if (!List.of(words).contains(compact(name))) {
            throw invalid(name, "want " + String.join(" or ", words));
        }
        return compact(name);
    }

    /// In percent.
    int share(String name) {
        if (!compact(name).matches("0|(100|[0-9]{1,2})\\h*%")) {
            throw invalid(name, "want a share from 0% to 100%");
        }
        return Integer.parseInt(compact(name).replaceAll("[^0-9]", ""));
    }

    /// In bytes per second.
    long rate(String name) {
        long bytes = size(name, 0, Bytes::parseRate);
        if (bytes < 1024) {
            throw invalid(name, "want at least 1K per second, as in 50M");
        }
        return bytes;
    }

    List<PathPattern> patterns(String name) {
        var globs = config.getStringList(name);
        if (globs.stream().anyMatch(glob -> glob.matches("['‘“„].*['’”“]"))) {
            doubt(name, "only plain double quotes (\") enclose a pattern", "a name with quotation marks");
        }
        try {
            return globs.stream().map(PathPattern::new).toList();
        } catch (PatternSyntaxException e) {
            throw invalid(name, e.getDescription());
        }
    }

    private String compact(String name) {
        return config.getString(name).strip().toLowerCase(Locale.ROOT).replaceFirst("\\h+(?=[a-z])", "");
    }

    private void doubt(String name, String want, String meaning) {
        if (strict) {
            throw invalid(name, want);
        }
        warnings.add(complaint(name, want) + "; until you change it, it is read as " + meaning);
    }

    private Policy.Invalid invalid(String name, String want) {
        return new Policy.Invalid(complaint(name, want), null);
    }

    private String complaint(String name, String want) {
        var value = config.getValue(name);
        return "line %d: %s is '%s': %s".formatted(value.origin().lineNumber(), name, value.unwrapped(), want);
    }
}
