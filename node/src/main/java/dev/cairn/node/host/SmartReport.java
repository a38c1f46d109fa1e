package dev.cairn.node.host;

import com.google.gson.JsonElement;
import com.google.gson.JsonParser;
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
record SmartReport(String serial, boolean failing, long pendingSectors, Map<String, Long> defects) {
    /// An old disk may live for years with a few defects, so a lower count matters only when it grows.
    private static final long DEFECTS_MANY = 100;
    private static final Map<String, String> ATA_DEFECTS = Map.of("Reallocated_Sector_Ct", "reallocated sectors",
            "Reported_Uncorrect", "uncorrected errors", "Offline_Uncorrectable", "uncorrectable sectors");
    private static final Map<String, String> OTHER_DEFECTS = Map.of("scsi_grown_defect_list", "reallocated sectors",
            "scsi_error_counter_log.read.total_uncorrected_errors", "uncorrected errors",
            "nvme_smart_health_information_log.media_errors", "media errors");

    /// Empty for a disk without SMART, and for a smartctl before version 7, which prints no JSON.
    static Optional<SmartReport> parse(String output) {
        if (!output.startsWith("{")) {
            return Optional.empty();
        }
        var root = JsonParser.parseString(output);
        var attributes = new HashMap<String, Long>();
        // Vendors keep other figures in the upper bytes of a raw value. smartctl knows them, and prints the count first.
        at(root, "ata_smart_attributes.table").ifPresent(table -> table.getAsJsonArray().forEach(row -> attributes.put(text(row, "name"),
                Long.valueOf("0" + text(row, "raw.string").replaceFirst("\\D.*", "")))));
        var defects = new TreeMap<String, Long>();
        ATA_DEFECTS.forEach((key, name) -> Optional.ofNullable(attributes.get(key)).ifPresent(count -> defects.put(name, count)));
        OTHER_DEFECTS.forEach((path, name) -> at(root, path).ifPresent(count -> defects.put(name, count.getAsLong())));
        var passed = text(root, "smart_status.passed");
        return passed.isEmpty() && defects.isEmpty() ? Optional.empty() : Optional.of(new SmartReport(text(root, "serial_number"),
                passed.equals("false"), attributes.getOrDefault("Current_Pending_Sector", 0L), defects));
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
    List<String> decaySince(SmartReport first) {
        var signs = new ArrayList<String>();
        if (failing) {
            signs.add("that it is failing");
        }
        if (pendingSectors > 0) {
            signs.add(pendingSectors + " unreadable sectors");
        }
        defects.forEach((name, count) -> {
            long added = count - first.defects.getOrDefault(name, count);
            if (added > 0 || count >= DEFECTS_MANY) {
                signs.add(count + " " + name + (added > 0 ? " (%d since the node started)".formatted(added) : ""));
            }
        });
        return signs;
    }
}
