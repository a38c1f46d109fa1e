package dev.cairn.it.runner;

import java.util.ArrayList;
import java.util.List;

/// The command line of `./test`.
///
/// @param names      modules, classes or `CLASS#METHOD`, where `*` stands for anything; empty: no such selection
/// @param properties `-D` arguments for the tests
record Options(boolean all, List<String> names, int rounds, boolean skipTests, List<String> properties) {
    static Options parse(String... words) {
        boolean all = false;
        boolean skipTests = false;
        int rounds = 1;
        List<String> names = new ArrayList<>();
        List<String> properties = new ArrayList<>();
        for (int i = 0; i < words.length; i++) {
            String word = words[i];
            if (word.equals("all")) {
                all = true;
            } else if (word.equals("--repeat")) {
                if (++i == words.length || !words[i].matches("[1-9][0-9]{0,5}")) {
                    throw new IllegalArgumentException("--repeat needs a number of rounds, as in --repeat 20");
                }
                rounds = Integer.parseInt(words[i]);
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
        return new Options(all, names, rounds, skipTests, properties);
    }

    boolean includesSlow() {
        return all || !names.isEmpty();
    }

    boolean sets(String property) {
        return properties.stream().anyMatch(argument -> argument.startsWith("-D" + property + "="));
    }
}
