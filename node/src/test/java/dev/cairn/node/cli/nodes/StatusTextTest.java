package dev.cairn.node.cli.nodes;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.node.status.Subject;
import dev.cairn.proto.NodeReport;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.Test;

class StatusTextTest {
    private final NodeReport.Builder report = NodeReport.newBuilder();

    private List<String> lines(int eventsShown) {
        return StatusText.of(report.build(), eventsShown, Instant.ofEpochSecond(200));
    }

    @Test
    void a_script_that_searches_for_a_problem_finds_no_past_one() {
        report.addEventsBuilder().setAtSec(10).setWhat("device-out began: out: device 3");
        report.addEventsBuilder().setAtSec(80).setWhat("device-out ended");
        assertThat(lines(0)).noneMatch(line -> line.contains("device-out"))
                .contains("events     2 kept, the newest from 2 min ago; --events lists them all");
        assertThat(lines(1)).endsWith("event      1970-01-01T00:01:20Z device-out ended").noneMatch(line -> line.contains("began"));
        assertThat(lines(2)).noneMatch(line -> line.contains("--events")).anyMatch(line -> line.contains("began"));
    }

    @Test
    void a_person_gets_a_line_for_each_machine_and_a_script_one_for_each_disk() {
        var cluster = report.getClusterBuilder().setNode("m00");
        for (int nr = 0; nr < 130; nr++) {
            var name = "m%02d".formatted(nr);
            cluster.addNodesBuilder().setNode(name).setState(nr == 20 ? "stale" : "up").setVersion("0.8.0");
            cluster.addMountsBuilder().setNode(name).setRid("r" + nr).setState(nr == 129 ? "given-up" : nr >= 100 ? "silent" : "serving");
            cluster.addClientsBuilder().setName(name);
            cluster.addConditionsBuilder().setName("data-low").setWhat(name).addNodes(name);
            for (int disk = nr * 12; nr < 30 && disk < nr * 12 + 12; disk++) {
                cluster.getCopiesBuilder().addDevicesBuilder().setNr(disk).setNode(name).setState(nr == 20 || disk == 301 ? "out" : "in")
                        .getDiskBuilder().setSerial("Z" + disk);
            }
        }
        cluster.addConditionsBuilder().setName("disk-decaying").addNodes("m01").addSubjects(Subject.Kind.SERIAL.named("Z14").message());
        assertThat(lines(0)).filteredOn(line -> line.matches("(device|mounted by|client|version|problem) .*")).hasSize(360 + 4 * 130 + 1);
        assertThat(StatusText.brief(report.build(), 0, Instant.EPOCH)).hasSizeLessThan(72).containsSubsequence(
                "machine    m20  down  XXXXXXXXXXXX  all 12 devices: out",
                "machine    m25  up    .X..........  device 301: out",
                "machine    m01  up    ..!.........  device 14: disk-decaying",
                "machine    m00  up    ............",
                "disks      13 out (X), 346 in (.), 1 ailing (!); --all lists each device, mount and key",
                "device     301, out, node m25, serial Z301",
                "clients    29 silent, 1 given-up, 70 up; 130 read-only keys",
                "mounted by m129 (rid r129), given up",
                "           and 126 more of this kind; --all lists them",
                "problem    on m01: disk-decaying: ");
    }

    @Test
    void an_outage_is_one_problem_above_its_consequences() {
        var cluster = report.getClusterBuilder().setNode("a");
        cluster.getOutageBuilder().setWhat("c does not answer").setAction("start it");
        cluster.addConditionsBuilder().setName("heap-low").setWhat("small").setAction("add some").addNodes("b");
        cluster.addConditionsBuilder().setName("slot-down").setWhat("missing: slot 2").addNodes("a").setConsequence(true);
        cluster.addConditionsBuilder().setName("device-out").setWhat("out: device 3").addNodes("a").setConsequence(true);
        assertThat(lines(0)).endsWith(
                "problem    c does not answer (slot-down, device-out)",
                "           what to do: start it",
                "           consequence: slot-down: missing: slot 2",
                "           consequence: device-out: out: device 3",
                "problem    on b: heap-low: small",
                "           what to do there: add some");
    }

    @Test
    void devices_have_their_paths_and_healthy_mirrors_and_client_keys_are_listed() {
        var cluster = report.getClusterBuilder().setServerAnswers(true);
        cluster.getCopiesBuilder().addDevicesBuilder().setNr(3).setNode("c").setPath("/dev/sdb").setState("out")
                .getDiskBuilder().setSerial("ZL2");
        cluster.addMirrorsBuilder().setName("far").setRole("source").setMomentSec(80).setAgeSeconds(120).setAgeLimitSeconds(3600);
        cluster.addMirrorsBuilder().setName("old").setRole("target").setAgeSeconds(120).setAgeLimitSeconds(60);
        cluster.addClientsBuilder().setName("render7");
        assertThat(lines(0)).contains("device     3 at /dev/sdb, out, node c, serial ZL2",
                "mirror     far, of this volume, current; its last complete pull began 2 min ago",
                "mirror     old, on this volume, BEHIND; no pull is complete yet").anyMatch(line -> line.startsWith("client     render7"));
        cluster.setServerAnswers(false);
        assertThat(lines(0)).noneMatch(line -> line.contains("current"));
    }
}
