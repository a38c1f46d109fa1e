package dev.cairn.gateway;

import dev.cairn.text.Redaction;
import java.util.Collection;
import java.util.List;
import org.jspecify.annotations.NullMarked;

/// Something that is wrong with one gateway.
///
/// @param subjects tell it from the machine's other faults, so that each new one is mailed. Anybody may read them
/// @param impairs  whether another machine would serve better
@NullMarked
public record GatewayFault(List<String> subjects, String text, boolean impairs) {
    static GatewayFault impairing(String subject, String text) {
        return new GatewayFault(List.of(subject), text, true);
    }

    /// @param details may name users and files of the volume
    static GatewayFault advisory(String subject, String text, String details) {
        return new GatewayFault(List.of(subject), Redaction.withDetails(text, details), false);
    }

    /// Gives each of these things a subject of its own, which does not show the thing's name.
    GatewayFault forEach(Collection<?> things) {
        return new GatewayFault(things.stream().map(thing -> "%s-%04x".formatted(subjects.getFirst(), thing.toString().hashCode() & 0xffff))
                .distinct().toList(), text, impairs);
    }
}
