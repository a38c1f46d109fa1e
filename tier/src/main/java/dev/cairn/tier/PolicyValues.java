package dev.cairn.tier;

import com.typesafe.config.Config;
import dev.cairn.text.Ages;
import dev.cairn.text.AmbiguousValue;
import dev.cairn.text.Bytes;
import dev.cairn.tier.Policy.PathPattern;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.function.ToLongFunction;
import java.util.regex.PatternSyntaxException;

/// Reads the times, sizes and patterns of a [Policy].
///
/// Older versions accepted values that hardly mean what their author wanted: `deleted.keep = 90` was 90 milliseconds. A strict reader
/// refuses them. A lenient one warns, and takes the meaning that loses no data.
final class PolicyValues {
    private final Config config;
    private final boolean strict;
    private final List<String> warnings = new ArrayList<>();

    PolicyValues(Config config, boolean strict) {
        this.config = config;
        this.strict = strict;
    }

    List<String> warnings() {
        return List.copyOf(warnings);
    }

    /// A time before something is saved: shorter is safer.
    Duration delay(String name) {
        // Nobody delays a copy for months, so policies have always had m for minutes here.
        return duration(name, text(name).replaceFirst("(?i)(?<=[0-9 ])m$", "min"), null);
    }

    /// A time before something is taken away: longer is safer.
    ///
    /// @param endless the setting's word for [Policy#FOREVER]
    Duration lifetime(String name, String endless) {
        return compact(name).equals(endless) ? Policy.FOREVER : duration(name, text(name), endless);
    }

    /// For a setting that 0 does not turn off, as it does others.
    void warnOfBareZero(String name, String meaning) {
        if (text(name).matches("[+0.]+")) {
            warnings.add(complaint(name, meaning));
        }
    }

    /// A time between two runs, or `never`.
    Duration interval(String name) {
        var interval = lifetime(name, "never");
        if (interval.isZero()) {
            doubt(name, "it would always be due; " + Ages.WANTED + ", or never", "always");
        }
        return interval;
    }

    Duration snapshotInterval(String name) {
        var interval = interval(name);
        if (interval.toHours() == 0) {
            warnings.add(complaint(name, "each makes a snapshot, which pauses all writers; want an hour or more"));
        }
        return interval;
    }

    /// @param endless what a lenient reader makes of a doubtful value; null for its literal meaning
    private Duration duration(String name, String text, String endless) {
        var alternative = endless == null ? "" : ", or " + endless;
        long millis;
        var cause = text.startsWith("-") ? Ages.WANTED : "";
        try {
            millis = Ages.parse(text.replaceFirst("^-", "")).toMillis();
        } catch (AmbiguousValue e) {
            millis = e.literalValue();
            cause = cause(e);
        } catch (IllegalArgumentException e) {
            throw invalid(name, cause(e) + alternative);
        }
        var literal = Duration.ofMillis(text.startsWith("-") ? 0 : Math.min(millis, Policy.FOREVER.toMillis()));
        if (cause.isEmpty()) {
            return literal;
        }
        doubt(name, cause + alternative, endless != null ? endless : literal.toMillis() + " milliseconds");
        return endless != null ? Policy.FOREVER : literal;
    }

    /// The complaint names the value already.
    private static String cause(IllegalArgumentException refusal) {
        return refusal.getMessage().replaceFirst("^'.*' [a-z ]+: ", "");
    }

    long size(String name, long bytesIfEmpty) {
        return size(name, bytesIfEmpty, Bytes::parse);
    }

    private long size(String name, long bytesIfEmpty, ToLongFunction<String> parser) {
        var text = text(name);
        var want = "want a number with B, K, M, G or T, as in 10M";
        if (text.matches("0*[1-9][0-9]*")) {
            doubt(name, want, "bytes");
        }
        try {
            return text.isEmpty() ? bytesIfEmpty : parser.applyAsLong(text);
        } catch (AmbiguousValue e) {
            doubt(name, cause(e), e.literalValue() + " bytes");
            return e.literalValue();
        } catch (IllegalArgumentException e) {
            throw invalid(name, cause(e));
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

    private String text(String name) {
        return config.getString(name).strip();
    }

    private String compact(String name) {
        return text(name).toLowerCase(Locale.ROOT).replaceFirst("\\h+(?=[a-z])", "");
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
