package dev.cairn.node.host;

import com.google.gson.JsonElement;
import com.google.gson.JsonParseException;
import com.google.gson.JsonParser;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.jspecify.annotations.NullMarked;

/// What a SATA, SAS or NVMe disk says about its own decay, from the output of `smartctl --json`.
///
/// @param pendingSectors cannot be read now
/// @param defects        counts over the disk's life, by their names
@NullMarked
record SmartReport(String serial, boolean failing, long pendingSectors, long failedSelfTests, Map<String, Long> defects) {
    /// An old disk may live for years with a few defects, so a lower count matters only when it grows.
    private static final long DEFECTS_MANY = 100;
    private static final Map<String, String> ATA_DEFECTS = Map.of("Reallocated_Sector_Ct", "reallocated sectors",
            "Reported_Uncorrect", "uncorrected errors", "Offline_Uncorrectable", "uncorrectable sectors");
    private static final Map<String, String> OTHER_DEFECTS = Map.of("scsi_grown_defect_list", "reallocated sectors",
            "scsi_error_counter_log.read.total_uncorrected_errors", "uncorrected errors",
            "nvme_smart_health_information_log.media_errors", "media errors");

    /// The exit code of smartctl is a set of findings, so only its output counts.
    ///
    /// @throws IOException with smartctl's reason, if the disk has said nothing about its health
    static SmartReport parse(String output) throws IOException {
        if (!output.startsWith("{")) {
            throw new IOException("smartctl prints no JSON, which takes version 7");
        }
        try {
            return of(JsonParser.parseString(output));
        } catch (JsonParseException | IllegalStateException | UnsupportedOperationException | NumberFormatException e) {
            throw new IOException("the output of smartctl cannot be parsed", e);
        }
    }

    private static SmartReport of(JsonElement root) throws IOException {
        var attributes = new HashMap<String, Long>();
        // Vendors keep other figures in the upper bytes of a raw value. smartctl knows them, and prints the count first.
        at(root, "ata_smart_attributes.table").ifPresent(table -> table.getAsJsonArray().forEach(row -> attributes.put(text(row, "name"),
                Long.valueOf("0" + text(row, "raw.string").replaceFirst("\\D.*", "")))));
        var defects = new TreeMap<String, Long>();
        ATA_DEFECTS.forEach((key, name) -> Optional.ofNullable(attributes.get(key)).ifPresent(count -> defects.put(name, count)));
        OTHER_DEFECTS.forEach((path, name) -> at(root, path).ifPresent(count -> defects.put(name, count.getAsLong())));
        var passed = text(root, "smart_status.passed");
        if (passed.isEmpty() && defects.isEmpty()) {
            throw new IOException(at(root, "smartctl.messages").stream().flatMap(all -> all.getAsJsonArray().asList().stream())
                    .map(message -> text(message, "string")).filter(why -> !why.isEmpty()).findFirst().orElse("the disk has no SMART"));
        }
        var selfTests = "ata_smart_self_test_log.standard.error_count_";
        return new SmartReport(text(root, "serial_number"), passed.equals("false"), attributes.getOrDefault("Current_Pending_Sector", 0L),
                Long.parseLong("0" + text(root, selfTests + "total")) - Long.parseLong("0" + text(root, selfTests + "outdated")), defects);
    }

    private static Optional<JsonElement> at(JsonElement root, String path) {
        var found = Optional.of(root);
        for (var name : path.split("\\.", -1)) {
            found = found.filter(JsonElement::isJsonObject).map(object -> object.getAsJsonObject().get(name));
        }
        return found;
    }

    private static String text(JsonElement root, String path) {
        return at(root, path).map(JsonElement::getAsString).orElse("");
    }

    /// The signs of decay, in words.
    List<String> decaySince(Map<String, Long> baseline) {
        var signs = new ArrayList<String>();
        if (failing) {
            signs.add("that it is failing");
        }
        if (pendingSectors > 0) {
            signs.add(pendingSectors + " unreadable sectors");
        }
        if (failedSelfTests > 0) {
            signs.add(failedSelfTests + " failed self-tests");
        }
        defects.forEach((name, count) -> {
            long added = count - baseline.getOrDefault(name, count);
            if (added > 0 || count >= DEFECTS_MANY) {
                signs.add(count + " " + name + (added > 0 ? " (%d of them new)".formatted(added) : ""));
            }
        });
        return signs;
    }
}
