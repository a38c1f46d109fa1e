package dev.cairn.filesystem.feed;

import dev.cairn.filesystem.Inode;
import dev.cairn.proto.FindTest;
import dev.cairn.transaction.Errno;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.regex.PatternSyntaxException;

/// What find(1) can ask of a file.
final class FindTests {
    /// By the type that a mode has in its highest four bits.
    private static final String TYPES = "?pc?d?b?f?l?s???";

    static Predicate<Finding.Found> of(FindTest test) {
        return switch (test.getTestCase()) {
            case ALL -> test.getAll().getTestsList().stream().map(FindTests::of).reduce(_ -> true, Predicate::and);
            case ANY -> test.getAny().getTestsList().stream().map(FindTests::of).reduce(_ -> false, Predicate::or);
            case NOT -> of(test.getNot()).negate();
            case NAME -> {
                var raw = test.getName().getRawGlob();
                // A pattern that is not UTF-8 is compared byte by byte.
                var charset = raw.isEmpty() ? StandardCharsets.UTF_8 : StandardCharsets.ISO_8859_1;
                var pattern = pattern(raw.isEmpty() ? test.getName().getGlob() : raw.toString(charset), test.getName().getAnyCase());
                boolean path = test.getName().getWholePath();
                yield found -> matches(pattern, charset, path ? found.path() : found.name);
            }
            case TYPES -> found -> test.getTypes().indexOf(letter(found.inode.mode)) >= 0;
            case SIZE -> found -> isIn(test.getSize(), Math.ceilDiv(found.inode.size, test.getSize().getUnit()));
            case LINKS -> found -> isIn(test.getLinks(), found.inode.nlink);
            case UID -> found -> found.inode.uid == test.getUid();
            case GID -> found -> found.inode.gid == test.getGid();
            case AFTER -> found -> isAfter(test.getAfter(), found.inode);
            case EMPTY -> found -> found.inode.isDirectory() ? found.inode.entries == 0 : found.inode.isRegular() && found.inode.size == 0;
            case OFFLINE -> found -> found.inode.offlineBlocks > 0;
            case RETAINED_AFTER -> found -> found.inode.retainedUntil > test.getRetainedAfter();
            case CHANGED_SINCE -> found -> found.inode.metaSeq > test.getChangedSince();
            case TEST_NOT_SET -> _ -> true;
        };
    }

    static char letter(int mode) {
        return TYPES.charAt(mode >>> 12 & 15);
    }

    private static boolean isIn(FindTest.Count range, long number) {
        return number >= range.getMin() && number <= range.getMax();
    }

    private static boolean isAfter(FindTest.After time, Inode inode) {
        long sec = time.getCtime() ? inode.ctimeSec : inode.mtimeSec;
        int nsec = time.getCtime() ? inode.ctimeNsec : inode.mtimeNsec;
        return sec > time.getSec() || sec == time.getSec() && nsec > time.getNsec();
    }

    private static boolean matches(Pattern pattern, Charset charset, byte[] name) {
        return name != null && pattern.matcher(new String(name, charset)).matches();
    }

    /// As fnmatch(3) has it, where neither a slash nor a dot at the beginning is special.
    static Pattern pattern(String glob, boolean anyCase) {
        var regex = new StringBuilder();
        for (int i = 0; i < glob.length(); i++) {
            char c = glob.charAt(i);
            int end = c == '[' ? endOfSet(glob, i) : -1;
            if (c == '*') regex.append(".*");
            else if (c == '?') regex.append('.');
            else if (end > 0) {
                set(regex, glob, i + 1, end);
                i = end;
            } else {
                if (c == '\\' && i + 1 < glob.length()) c = glob.charAt(++i);
                literal(regex, c);
            }
        }
        try {
            return Pattern.compile(regex.toString(), Pattern.DOTALL | (anyCase ? Pattern.CASE_INSENSITIVE | Pattern.UNICODE_CASE : 0));
        } catch (PatternSyntaxException e) {
            throw Errno.EINVAL.failure();
        }
    }

    /// Where the bracket closes that opens at `from`, or -1: then it stands for itself.
    private static int endOfSet(String glob, int from) {
        int first = from + 1;
        if (first < glob.length() && (glob.charAt(first) == '!' || glob.charAt(first) == '^')) first++;
        for (int i = first; i < glob.length(); i++) {
            if (glob.charAt(i) == ']' && i > first) return i;
            int end = glob.startsWith("[:", i) ? glob.indexOf(":]", i + 2) : -1;
            if (end > 0) i = end + 1;
            else if (glob.charAt(i) == '\\') i++;
        }
        return -1;
    }

    private static void set(StringBuilder regex, String glob, int from, int end) {
        regex.append('[');
        if (glob.charAt(from) == '!' || glob.charAt(from) == '^') {
            regex.append('^');
            from++;
        }
        for (int i = from; i < end; i++) {
            int close = glob.startsWith("[:", i) ? glob.indexOf(":]", i + 2) : -1;
            if (close > 0 && close < end) {
                // [:alpha:] is \p{Alpha}, and so on; only one has another capital.
                var name = glob.substring(i + 2, close);
                regex.append("\\p{").append(name.equals("xdigit") ? "XDigit" : Character.toUpperCase(name.charAt(0)) + name.substring(1)).append('}');
                i = close + 1;
            } else if (glob.charAt(i) == '-' && i > from && i + 1 < end) regex.append('-');
            else literal(regex, glob.charAt(i) == '\\' && i + 1 < end ? glob.charAt(++i) : glob.charAt(i));
        }
        regex.append(']');
    }

    private static void literal(StringBuilder regex, char c) {
        if (c < 128 && !Character.isLetterOrDigit(c)) regex.append('\\');
        regex.append(c);
    }

    private FindTests() {}
}
