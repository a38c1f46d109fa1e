package dev.cairn.node.cli.files;

import com.google.protobuf.ByteString;
import dev.cairn.linux.FileNames;
import dev.cairn.linux.ShortPath;
import dev.cairn.proto.FindTest;
import dev.cairn.proto.FindTest.After;
import dev.cairn.proto.FindTest.Count;
import dev.cairn.proto.FindTest.Pattern;
import dev.cairn.proto.FindTest.Tests;
import dev.cairn.text.Bytes;
import dev.cairn.text.Times;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneId;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.function.Function;
import java.util.stream.Stream;

/// An expression of find(1).
final class FindWords {
    private static final Duration MINUTE = Duration.ofMinutes(1), DAY = Duration.ofDays(1);
    private static final List<String> ACTIONS = List.of("-print", "-printf", "-ls", "-exec", "-execdir", "-delete");
    /// Holds for every file, and marks the place of a -print0.
    private static final FindTest PRINT = FindTest.newBuilder().setAll(Tests.getDefaultInstance()).build();

    private final List<String> words;
    private final Function<String, Path> paths;
    private final Instant now = Instant.now();
    private final FindTest test;
    private int at;
    private int depthMax = -1;
    private boolean endsWithZero;

    /// @throws IllegalArgumentException for what is no expression
    FindWords(List<String> words, Function<String, Path> paths) {
        this.words = words;
        this.paths = paths;
        var matches = words.isEmpty() ? FindTest.getDefaultInstance() : any();
        // As in find(1), "-name keep -o -print0" must not print keep: the list may go to rm.
        test = words.contains("-o") ? reachesPrint(matches).map(reaches -> allOf(matches, reaches)).orElse(matches) : matches;
        if (at < words.size()) throw new IllegalArgumentException("'" + words.get(at) + "' closes nothing");
    }

    FindTest test() {
        return test;
    }

    OptionalInt depthMax() {
        return depthMax < 0 ? OptionalInt.empty() : OptionalInt.of(depthMax);
    }

    boolean endsWithZero() {
        return endsWithZero;
    }

    private boolean next(String word) {
        if (at == words.size() || !words.get(at).equals(word)) return false;
        at++;
        return true;
    }

    private FindTest any() {
        var tests = Tests.newBuilder();
        do tests.addTests(all());
        while (next("-o"));
        return tests.getTestsCount() == 1 ? tests.getTests(0) : FindTest.newBuilder().setAny(tests).build();
    }

    private FindTest all() {
        var tests = Tests.newBuilder();
        do tests.addTests(one());
        while (next("-a") || at < words.size() && !words.get(at).equals("-o") && !words.get(at).equals(")"));
        return tests.getTestsCount() == 1 ? tests.getTests(0) : FindTest.newBuilder().setAll(tests).build();
    }

    private FindTest one() {
        if (at == words.size()) throw new IllegalArgumentException("a test is missing at the end");
        var word = words.get(at++);
        var found = FindTest.newBuilder();
        switch (word) {
            case "!" -> found.setNot(one());
            case "(" -> {
                found.mergeFrom(any());
                if (!next(")")) throw new IllegalArgumentException("'(' is not closed");
            }
            case "-name" -> found.setName(glob(argument(word)));
            case "-iname" -> found.setName(glob(argument(word)).setAnyCase(true));
            case "-path" -> found.setName(glob(argument(word)).setWholePath(true));
            case "-type" -> found.setTypes(types(argument(word)));
            case "-size" -> found.setSize(size(argument(word)));
            case "-links" -> found.setLinks(count(word, argument(word), 1));
            case "-user" -> found.setUid((int) Owners.id("passwd", argument(word)));
            case "-group" -> found.setGid((int) Owners.id("group", argument(word)));
            case "-newer" -> found.setAfter(after(changed(argument(word)), false));
            case "-newermt" -> found.setAfter(after(time(argument(word)), false));
            case "-newerct" -> found.setAfter(after(time(argument(word)), true));
            case "-mmin" -> found.mergeFrom(age(word, argument(word), MINUTE, false));
            case "-cmin" -> found.mergeFrom(age(word, argument(word), MINUTE, true));
            case "-mtime" -> found.mergeFrom(age(word, argument(word), DAY, false));
            case "-empty" -> found.setEmpty(true);
            case "-offline" -> found.setOffline(true);
            case "-retained" -> found.setRetainedAfter(now.getEpochSecond());
            case "-changed-since" -> found.setChangedSince(number(word, argument(word)));
            case "-maxdepth" -> depthMax = Math.toIntExact(Math.min(Integer.MAX_VALUE, number(word, argument(word))));
            case "-print0" -> {
                endsWithZero = true;
                found.mergeFrom(PRINT);
            }
            default -> throw new IllegalArgumentException("'" + word + "' is not a supported test" + wayOut(word));
        }
        return found.build();
    }

    /// Holds for the files for which the evaluation of the test gets to a -print0. Empty if the test has none.
    private static Optional<FindTest> reachesPrint(FindTest test) {
        if (test.equals(PRINT)) return Optional.of(PRINT);
        if (test.hasNot()) return reachesPrint(test.getNot());
        Optional<FindTest> later = Optional.empty();
        for (var part : (test.hasAll() ? test.getAll() : test.getAny()).getTestsList().reversed()) {
            var goesOn = test.hasAll() ? part : FindTest.newBuilder().setNot(part).build();
            var ways = Stream.concat(reachesPrint(part).stream(), later.map(rest -> allOf(goesOn, rest)).stream()).toList();
            later = ways.stream().reduce((one, other) -> FindTest.newBuilder().setAny(Tests.newBuilder().addTests(one).addTests(other)).build());
        }
        return later;
    }

    /// The result is flat, because a message may nest only so deeply.
    private static FindTest allOf(FindTest first, FindTest rest) {
        return FindTest.newBuilder().setAll(Tests.newBuilder().addTests(first)
                .addAllTests(rest.hasAll() ? rest.getAll().getTestsList() : List.of(rest))).build();
    }

    /// After -o, the rest of the line may have further actions for other files.
    private String wayOut(String word) {
        if (!ACTIONS.contains(word) || words.contains("-o")) return "; 'cairn find --help' lists them";
        var rest = words.subList(at - 1, words.size()).stream().map(FileNames::shellWord).toList();
        return "; to let find(1) do it, from there on write -print0 | find -files0-from - -maxdepth 0 " + String.join(" ", rest);
    }

    private String argument(String word) {
        if (at == words.size()) throw new IllegalArgumentException(word + " needs an argument");
        return words.get(at++);
    }

    private static String types(String letters) {
        if (!letters.matches("[bcdpfls](,[bcdpfls])*")) throw new IllegalArgumentException("-type takes letters of bcdpfls, with commas between them");
        return letters.replace(",", "");
    }

    private static long number(String word, String text) {
        try {
            long number = Long.parseLong(text);
            if (number >= 0 && Character.isDigit(text.charAt(0))) return number;
        } catch (NumberFormatException e) {
            // said below
        }
        throw new IllegalArgumentException(word + " takes a number, not '" + text + "'");
    }

    /// N is exactly so much, +N more, -N less.
    private static Count count(String word, String text, long unit) {
        char sign = text.isEmpty() ? ' ' : text.charAt(0);
        long number = number(word, sign == '+' || sign == '-' ? text.substring(1) : text);
        return Count.newBuilder().setUnit(unit).setMin(sign == '+' ? number + 1 : sign == '-' ? 0 : number)
                .setMax(sign == '+' ? Long.MAX_VALUE : sign == '-' ? number - 1 : number).build();
    }

    private static Count size(String text) {
        // What find(1) does not know is a size as Cairn prints it, and is compared in bytes.
        if (text.matches("[-+]?[0-9.]+ ?([KTPB]|[KMGTP]i?B)|[-+]?[0-9]*\\.[0-9]+[kMG]")) {
            var size = text.replaceFirst("^[-+]", "");
            return count("-size", text.substring(0, text.length() - size.length()) + Bytes.parse(size), 1);
        }
        int letter = text.isEmpty() ? -1 : "cwbkMG".indexOf(text.charAt(text.length() - 1));
        long unit = letter < 0 ? 512 : new long[] {1, 2, 512, 1 << 10, 1 << 20, 1 << 30}[letter];
        return count("-size", letter < 0 ? text : text.substring(0, text.length() - 1), unit);
    }

    private Instant changed(String file) {
        try (var near = new ShortPath(paths.apply(file))) {
            return Files.getLastModifiedTime(near.path(), LinkOption.NOFOLLOW_LINKS).toInstant();
        } catch (IOException e) {
            throw new IllegalArgumentException("-newer " + file + ": there is no such file", e);
        }
    }

    /// To find(1), a date means the beginning of its day.
    private Instant time(String text) {
        return Times.parse(text.matches("\\d{4}-\\d\\d-\\d\\d") ? text + "T00:00" : text, now.atZone(ZoneId.systemDefault()), Times.EXAMPLES);
    }

    private static After after(Instant time, boolean ctime) {
        return After.newBuilder().setCtime(ctime).setSec(time.getEpochSecond()).setNsec(time.getNano()).build();
    }

    private static FindTest isAfter(Instant time, boolean ctime) {
        return FindTest.newBuilder().setAfter(after(time, ctime)).build();
    }

    /// Of days those count that are over, of minutes those that have begun: so it is in find(1).
    private FindTest age(String word, String text, Duration unit, boolean ctime) {
        boolean more = text.startsWith("+"), less = text.startsWith("-"), days = unit.equals(DAY);
        long number = number(word, more || less ? text.substring(1) : text);
        long least = number + (days ? 0 : -1) + (more ? 1 : 0), most = number + (days && !less ? 1 : 0);
        var tests = Tests.newBuilder();
        if (!less) tests.addTests(FindTest.newBuilder().setNot(isAfter(now.minus(unit.multipliedBy(least)), ctime)));
        if (!more) tests.addTests(isAfter(now.minus(unit.multipliedBy(most)), ctime));
        return FindTest.newBuilder().setAll(tests).build();
    }

    private static Pattern.Builder glob(String text) {
        var bytes = ByteString.copyFrom(FileNames.bytes(text));
        return bytes.isValidUtf8() ? Pattern.newBuilder().setGlob(text) : Pattern.newBuilder().setRawGlob(bytes);
    }
}
