package dev.cairn.node.host;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class SmartReportTest {
    private static SmartReport sata(int reallocated, int pending) throws IOException {
        return SmartReport.parse("""
                {"smart_status": {"passed": true}, "ata_smart_attributes": {"table": [
                  {"id": 1, "name": "Raw_Read_Error_Rate", "raw": {"value": 214000000, "string": "214000000"}},
                  {"id": 5, "name": "Reallocated_Sector_Ct", "raw": {"value": 8589934592000, "string": "%d (2000 0)"}},
                  {"id": 197, "name": "Current_Pending_Sector", "raw": {"value": %2$d, "string": "%2$d"}}]}}
                """.formatted(reallocated, pending));
    }

    private static List<String> decay(String json) throws IOException {
        return SmartReport.parse(json).decaySince(Map.of());
    }

    @Test
    void a_few_old_defects_are_no_decay_but_new_ones_are() throws IOException {
        assertThat(sata(8, 0).decaySince(sata(8, 0).defects())).isEmpty();
        assertThat(sata(16, 2).decaySince(sata(8, 2).defects()))
                .containsExactly("2 unreadable sectors", "16 reallocated sectors (8 of them new)");
    }

    @Test
    void sas_and_nvme_have_other_names() throws IOException {
        assertThat(decay("{\"scsi_grown_defect_list\": 300}")).containsExactly("300 reallocated sectors");
        assertThat(decay("{\"smart_status\": {\"passed\": false}, \"nvme_smart_health_information_log\": {\"media_errors\": 100}}"))
                .containsExactly("that it is failing", "100 media errors");
    }

    @Test
    void a_failed_self_test_counts_until_a_later_one_passes() throws IOException {
        assertThat(decay("""
                {"smart_status": {"passed": true},
                 "ata_smart_self_test_log": {"standard": {"error_count_total": 3, "error_count_outdated": 1}}}
                """)).containsExactly("2 failed self-tests");
    }

    @Test
    void output_without_a_finding_gives_its_reason() {
        assertThatThrownBy(() -> decay("{\"smartctl\": {\"messages\": [{\"string\": \"Unknown USB bridge\"}]}}"))
                .hasMessage("Unknown USB bridge");
        assertThatThrownBy(() -> decay("smartctl 6.6\n=======> UNRECOGNIZED OPTION: json")).hasMessageContaining("version 7");
        assertThatThrownBy(() -> decay("{\"smart_status\": {")).hasMessageContaining("cannot be parsed");
    }
}
