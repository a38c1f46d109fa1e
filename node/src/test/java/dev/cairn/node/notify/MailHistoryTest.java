package dev.cairn.node.notify;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.TestSeeds;
import dev.cairn.node.config.NotifyTarget;
import dev.cairn.quorum.access.NodeSummaries;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// A week of overlapping faults, judged by what an operator knows who reads only the mail. `-Dcairn.seed=N` prints one week's mail.
@Tag("slow")
class MailHistoryTest {
    private static final int STEP_SEC = 10;
    private static final Pattern HEADING = Pattern.compile("(problem|reminder|improved|resolved): (\\S+)");
    private static final Pattern SUBJECT = Pattern.compile("\\b(\\d+|east|west|data)\\b");
    private static final Pattern DEAD = Pattern.compile("(devices? [^()]*)\\(for [^,]*, although its node runs");

    @Test
    @Tag("simulation")
    void each_fault_that_lasts_a_minute_is_mailed_and_so_is_its_end() {
        TestSeeds.chosenOr(1, 6).forEach(seed -> new Week(seed).run());
    }

    private static final class Week {
        private final int seed;
        private final SplittableRandom random;
        private final SimulatedSite site = new SimulatedSite();
        private final Map<String, Ledger> ledgers = new TreeMap<>();
        /// What the operator believes.
        private final Set<String> believed = new TreeSet<>();
        private final Set<String> believedCauses = new TreeSet<>();
        private final Map<String, Long> presentSinceSec = new TreeMap<>();
        private final Map<String, Long> conditionChangedSec = new TreeMap<>();
        private final StringBuilder mailbox = new StringBuilder();
        private long disturbedSec;

        Week(int seed) {
            this.seed = seed;
            random = new SplittableRandom(seed);
            SimulatedSite.MACHINES.forEach(name -> ledgers.put(name, new Ledger()));
        }

        void run() {
            for (long endSec = site.nowSec + Duration.ofDays(7).toSeconds(); site.nowSec < endSec; ) {
                pass(2);
                for (int faults = random.nextInt(1, 5); faults > 0; faults--) {
                    change();
                    pass(random.nextInt(1, 16));
                }
                pass(18);
                assertThat(believed).as(this::story).isEqualTo(site.faults());
                site.nowSec += random.nextInt(4, 20) * 3600L;
                site.fullPercent = Math.min(99, site.fullPercent + 0.7);
            }
            if (TestSeeds.isChosen()) {
                System.out.println(mailbox);
            }
        }

        private String story() {
            return "seed %d at %s, after this mail:%n%s".formatted(seed, Instant.ofEpochSecond(site.nowSec), mailbox);
        }

        private void change() {
            switch (random.nextInt(12)) {
                case 0, 1, 2 -> site.deadDisks.add(random.nextInt(SimulatedSite.DISKS));
                case 3, 4 -> site.deadDisks.stream().findFirst().ifPresent(site.deadDisks::remove);
                case 5, 6, 7 -> switchMachine();
                case 8 -> site.lacksRoom = !site.lacksRoom;
                case 9, 10 -> {
                    var mirrors = random.nextBoolean() ? site.lateMirrors : site.brokenMirrors;
                    var name = random.nextBoolean() ? "east" : "west";
                    if (!mirrors.remove(name)) {
                        mirrors.add(name);
                    }
                }
                default -> {
                    site.isServerStalled = true;
                    pass(random.nextInt(1, 12));
                    site.isServerStalled = false;
                }
            }
        }

        /// A node that starts has only what it had stored, and counts the minute anew.
        private void switchMachine() {
            if (site.offMachine >= 0) {
                var started = new Ledger();
                started.merge(ledgers.put(SimulatedSite.MACHINES.get(site.offMachine), started).told());
                disturbedSec = site.nowSec;
            }
            site.offMachine = site.offMachine >= 0 ? -1 : random.nextInt(SimulatedSite.MACHINES.size());
        }

        private void pass(int steps) {
            for (int step = 0; step < steps; step++) {
                site.nowSec += STEP_SEC;
                noteTruth();
                var nodes = site.summaries();
                var running = nodes.stream().filter(NodeSummaries::isCurrent).toList();
                for (var node : running) {
                    var ledger = ledgers.get(node.getNode());
                    running.forEach(other -> ledger.merge(ledgers.get(other.getNode()).told()));
                    var cluster = site.report(node, nodes);
                    var changes = ledger.observe(cluster, Ledger.HOLD, TimeUnit.SECONDS.toNanos(site.nowSec), site.nowSec);
                    if (!changes.isEmpty() && Ledger.isSender(node.getNode(), nodes)) {
                        read(new NotificationText(changes, ledger.faults(), cluster).with("(sent by " + node.getNode() + ")"));
                        ledger.sent(changes);
                    }
                }
                running.forEach(node -> running.forEach(other -> ledgers.get(node.getNode()).merge(ledgers.get(other.getNode()).told())));
                judge();
            }
        }

        private void noteTruth() {
            var present = Stream.concat(site.faults().stream(), site.causes().stream()).toList();
            Stream.concat(present.stream(), presentSinceSec.keySet().stream())
                    .filter(fault -> present.contains(fault) != presentSinceSec.containsKey(fault))
                    .forEach(fault -> conditionChangedSec.put(conditionOf(fault), site.nowSec));
            presentSinceSec.keySet().retainAll(present);
            present.forEach(fault -> presentSinceSec.putIfAbsent(fault, site.nowSec));
            disturbedSec = site.isServerStalled ? site.nowSec : disturbedSec;
        }

        private static String conditionOf(String fault) {
            return fault.substring(0, fault.indexOf(' '));
        }

        private boolean hasLasted(long sinceSec) {
            return site.nowSec - Math.max(sinceSec, disturbedSec) > Ledger.HOLD.toSeconds();
        }

        private void judge() {
            presentSinceSec.forEach((fault, sinceSec) -> assertThat(!hasLasted(sinceSec) || believed.contains(fault)
                    || believedCauses.contains(fault)).as(() -> fault + " is told; " + story()).isTrue());
            assertThat(believed).as(this::story)
                    .allMatch(fault -> presentSinceSec.containsKey(fault) || !hasLasted(conditionChangedSec.get(conditionOf(fault))));
        }

        private static List<String> named(String condition, String text) {
            return SUBJECT.matcher(text).results().map(found -> condition + " " + found.group()).toList();
        }

        private void read(Notification mail) {
            mailbox.append("Date: %s%n%s%n".formatted(Instant.ofEpochSecond(site.nowSec), mail.asMail(new NotifyTarget("root"))));
            var mentioned = new TreeSet<String>();
            var condition = "";
            for (var line : mail.body().lines().toList()) {
                var heading = HEADING.matcher(line);
                if (heading.matches() || line.equals("still wrong:")) {
                    condition = heading.matches() ? heading.group(2) : "";
                } else if (condition.isEmpty() && line.contains(": ")) {
                    mentioned.addAll(named(line.substring(0, line.indexOf(':')).strip(), line));
                } else if (!line.startsWith("  what to do")) {
                    mentioned.addAll(named(condition, line));
                    readDetail(condition, line);
                }
            }
            if (mail.body().contains("resolved: ")) {
                assertThat(site.faults()).as(this::story).allMatch(mentioned::contains)
                        .noneMatch(fault -> mail.body().contains("resolved: " + conditionOf(fault)))
                        .allMatch(fault -> mail.subject().contains(conditionOf(fault)) || !mail.subject().contains("resolved"));
            }
            if (mail.body().matches("(?s).*(resolved|improved): too-few-copies.*")) {
                believedCauses.remove("no room");
            }
        }

        private void readDetail(String condition, String line) {
            var faults = named(condition, line);
            if (line.startsWith("  new: ")) {
                assertThat(faults).as(this::story).noneMatch(believed::contains).allMatch(presentSinceSec::containsKey);
                believed.addAll(faults);
            } else if (line.startsWith("  over for: ")) {
                assertThat(faults).as(this::story).allMatch(believed::contains).noneMatch(presentSinceSec::containsKey);
                believed.removeAll(faults);
                faults.forEach(fault -> believedCauses.remove(fault.replace("device-out", "dead")));
            } else if (line.contains("no room for more")) {
                believedCauses.add("no room");
            }
            DEAD.matcher(line).results().forEach(found -> believedCauses.addAll(named("dead", found.group(1))));
        }
    }
}
