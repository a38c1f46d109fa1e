package dev.cairn.text;

import java.math.BigDecimal;
import java.util.Locale;
import java.util.regex.Pattern;

/// Sizes as people write them: a number with an optional suffix K, M, G, T or P, all binary (1K is 1024 bytes).
public final class Bytes {
    private static final Pattern SIZE = Pattern.compile(
            "(0x[0-9a-f]{1,16}|[0-9]{1,19}|[0-9]{0,19}\\.[0-9]{1,19}(?=\\h*[KMGTP]))\\h*(?:([KMGTP])(?:i?B)?|B|bytes?)?", Pattern.CASE_INSENSITIVE);
    private static final String SUFFIXES = "KMGTP";

    private Bytes() {}

    /// Throws IllegalArgumentException that says what is wrong with the text. A fraction is rounded down to whole bytes.
    public static long parse(String text) {
        long bytes = parseLiterally(text);
        AmbiguousValue.refuseThousands(text, bytes);
        return bytes;
    }

    /// Takes `1.000G` as one GiB. A node reads its file so, because a file that it has started with must go on working.
    public static long parseLiterally(String text) {
        if (AmbiguousValue.hasComma(text)) throw new IllegalArgumentException("'" + text + "' is not a size: " + AmbiguousValue.NO_COMMA);
        var match = SIZE.matcher(text.strip());
        if (!match.matches()) throw new IllegalArgumentException("'" + text + "' is not a size: want a number followed by K, M, G, T or P, as in 64G or 1.5T");
        try {
            var digits = match.group(1);
            var number = digits.contains(".") ? new BigDecimal(digits) : BigDecimal.valueOf(Numbers.unsigned(digits));
            if (number.signum() < 0) throw new ArithmeticException();
            int power = match.group(2) == null ? 0 : SUFFIXES.indexOf(Character.toUpperCase(match.group(2).charAt(0))) + 1;
            return number.multiply(BigDecimal.valueOf(1L << (10 * power))).toBigInteger().longValueExact();
        } catch (ArithmeticException | NumberFormatException tooLarge) {
            throw new IllegalArgumentException("'" + text + "' is larger than any device");
        }
    }

    /// Bytes per second: a size, with or without `/s`.
    public static long parseRate(String text) {
        var size = text.strip().replaceFirst("(?i)\\h*/\\h*s(ec)?$", "");
        var inBytes = "rates are in bytes, so write 100M for 100 MiB a second, or 12M for 100 Mbit";
        if (size.matches(".*([Bb]its?|bps)")) throw new IllegalArgumentException("'" + text + "' counts bits: " + inBytes);
        long bytes = parse(size);
        if (size.matches(".*(?i:[KMGTP]i?)b")) throw new AmbiguousValue(text, "a small b may mean bits; " + inBytes, bytes);
        return bytes;
    }

    /// Rounded to a tenth, for people: 1536 is `1.5K`.
    public static String human(long bytes) {
        if (bytes < 0) return "-" + (bytes == Long.MIN_VALUE ? "8192P" : human(-bytes));
        if (bytes < 1024) return bytes + "B";
        double scaled = bytes;
        int power = 0;
        while (scaled >= 1023.95 && power < SUFFIXES.length()) {
            scaled /= 1024;
            power++;
        }
        var digits = scaled >= 100 || scaled == Math.rint(scaled) ? "%.0f" : "%.1f";
        return String.format(Locale.ROOT, digits, scaled) + SUFFIXES.charAt(power - 1);
    }

    /// Exact, for configuration files: the largest suffix that divides the size.
    public static String exact(long bytes) {
        int power = 0;
        while (bytes != 0 && bytes % 1024 == 0 && power < SUFFIXES.length()) {
            bytes /= 1024;
            power++;
        }
        return power == 0 ? Long.toString(bytes) : bytes + SUFFIXES.substring(power - 1, power);
    }
}
