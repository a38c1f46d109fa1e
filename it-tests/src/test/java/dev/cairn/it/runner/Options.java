package dev.cairn.it.runner;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/// The command line of `./test`.
///
/// @param names      modules, classes or `CLASS#METHOD`, or jobs after `all` or `slow`; `*` stands for anything; empty: no such selection
/// @param search     how long to play new seeds of the simulations; zero: the tests run as usual
/// @param properties `-D` arguments for the tests
/// @param budget     how long the whole command may take
/// @param onlyPending leaves out the jobs that have passed on the present product code
/// @param covering   leaves out the jobs that do not cover the [Change] since this revision, which may be the empty string
record Options(Job.Part part, List<String> names, int rounds, boolean skipTests, Duration search, List<String> properties,
        AllowedSkips skips, Shard shard, Optional<Duration> budget, boolean onlyPending, boolean onlyLists, Optional<String> covering) {
    /// @param number counts from 1
    record Shard(int number, int count) {
        static Shard parse(String text) {
            if (text.matches("[1-9][0-9]?/[1-9][0-9]?")) {
                var shard = new Shard(Integer.parseInt(text.split("/")[0]), Integer.parseInt(text.split("/")[1]));
                if (shard.number() <= shard.count()) {
                    return shard;
                }
            }
            throw new IllegalArgumentException("--shard needs a part and the number of parts, as in --shard 2/5");
        }
    }

    static Options parse(String... words) {
        Job.Part part = Job.Part.QUICK;
        var shard = new Shard(1, 1);
        Optional<Duration> budget = Optional.empty();
        boolean skipTests = false;
        boolean onlyPending = false;
        boolean onlyLists = false;
        Optional<String> covering = Optional.empty();
        int rounds = 1;
        AllowedSkips skips = AllowedSkips.ANY;
        Duration search = Duration.ZERO;
        List<String> names = new ArrayList<>();
        List<String> properties = new ArrayList<>();
        for (int i = 0; i < words.length; i++) {
            String word = words[i];
            if (word.equals("all")) {
                part = Job.Part.WHOLE;
            } else if (word.equals("slow")) {
                part = Job.Part.SLOW;
            } else if (word.equals("--shard")) {
                shard = Shard.parse(++i < words.length ? words[i] : "");
            } else if (word.equals("--budget")) {
                if (++i == words.length || !words[i].matches("[1-9][0-9]{0,4}")) {
                    throw new IllegalArgumentException("--budget needs a number of minutes, as in --budget 30");
                }
                budget = Optional.of(Duration.ofMinutes(Long.parseLong(words[i])));
            } else if (word.equals("search")) {
                boolean hasMinutes = i + 1 < words.length && words[i + 1].matches("[0-9]{1,5}(\\.[0-9]+)?");
                search = hasMinutes ? Duration.ofSeconds(Math.round(60 * Double.parseDouble(words[++i]))) : Duration.ofMinutes(5);
                if (search.isZero()) {
                    throw new IllegalArgumentException("search needs more than 0 minutes, as in ./test search 3");
                }
            } else if (word.equals("--repeat")) {
                if (++i == words.length || !words[i].matches("[1-9][0-9]{0,5}")) {
                    throw new IllegalArgumentException("--repeat needs a number of rounds, as in --repeat 20");
                }
                rounds = Integer.parseInt(words[i]);
            } else if (word.equals("--skips")) {
                skips = readSkips(++i < words.length ? words[i] : "");
            } else if (word.equals("--pending")) {
                onlyPending = true;
            } else if (word.equals("--covering")) {
                if (covering.isPresent()) {
                    throw new IllegalArgumentException("--covering takes one revision, so give it once");
                }
                boolean hasRevision = i + 1 < words.length && !words[i + 1].matches("-.*|all|slow|search");
                covering = Optional.of(hasRevision ? words[++i] : "");
            } else if (word.equals("--list")) {
                onlyLists = true;
            } else if (word.equals("-DskipTests")) {
                skipTests = true;
            } else if (word.startsWith("-Dtest=")) {
                names.addAll(List.of(word.substring("-Dtest=".length()).split(",")));
            } else if (word.startsWith("-D")) {
                properties.add(word.contains("=") ? word : word + "=true");
            } else if (word.startsWith("-")) {
                throw new IllegalArgumentException("there is no option " + word + ": see ./test --help");
            } else {
                names.add(word);
            }
        }
        if (covering.isPresent() && part == Job.Part.QUICK && !names.isEmpty()) {
            throw new IllegalArgumentException("--covering chooses among jobs, and not among classes: write ./test all JOB --covering");
        }
        return new Options(part, names, rounds, skipTests, search, properties, skips, shard, budget, onlyPending, onlyLists, covering);
    }

    static AllowedSkips readSkips(String file) {
        try {
            return new AllowedSkips(Files.readAllLines(Path.of(file)));
        } catch (IOException e) {
            throw new IllegalArgumentException("--skips needs a readable file, as in --skips .ci/skips: " + e, e);
        }
    }

    boolean searches() {
        return search.isPositive();
    }

    boolean onlySearches() {
        return searches() && part == Job.Part.QUICK;
    }

    boolean selectsClasses() {
        return part == Job.Part.QUICK && !names.isEmpty();
    }

    boolean sets(String property) {
        return properties.stream().anyMatch(argument -> argument.startsWith("-D" + property + "="));
    }
}
