package dev.cairn.node.host;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;

class SmartReportTest {
    private static SmartReport sata(int reallocated, int pending) {
        return SmartReport.parse("""
                {"smart_status": {"passed": true}, "ata_smart_attributes": {"table": [
                  {"id": 1, "name": "Raw_Read_Error_Rate", "raw": {"value": 214000000, "string": "214000000"}},
                  {"id": 5, "name": "Reallocated_Sector_Ct", "raw": {"value": 8589934592000, "string": "%d (2000 0)"}},
                  {"id": 197, "name": "Current_Pending_Sector", "raw": {"value": %2$d, "string": "%2$d"}}]}}
                """.formatted(reallocated, pending)).orElseThrow();
    }

    private static List<String> decay(String json) {
        return SmartReport.parse(json).map(report -> report.decaySince(report)).orElseThrow();
    }

    @Test
    void a_few_old_defects_are_no_decay_but_new_ones_are() {
        assertThat(sata(8, 0).decaySince(sata(8, 0))).isEmpty();
        assertThat(sata(16, 2).decaySince(sata(8, 2)))
                .containsExactly("2 unreadable sectors", "16 reallocated sectors (8 since the node started)");
    }

    @Test
    void sas_and_nvme_have_other_names() {
        assertThat(decay("{\"scsi_grown_defect_list\": 300}")).containsExactly("300 reallocated sectors");
        assertThat(decay("{\"smart_status\": {\"passed\": false}, \"nvme_smart_health_information_log\": {\"media_errors\": 100}}"))
                .containsExactly("that it is failing", "100 media errors");
    }

    @Test
    void a_disk_without_smart_and_an_old_smartctl_say_nothing() {
        assertThat(SmartReport.parse("{\"smartctl\": {\"exit_status\": 1}}")).isEmpty();
        assertThat(SmartReport.parse("smartctl 6.6\n=======> UNRECOGNIZED OPTION: json")).isEmpty();
    }
}
