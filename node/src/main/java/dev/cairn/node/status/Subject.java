package dev.cairn.node.status;

import dev.cairn.proto.ConditionSubject;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// What a [Condition] is about, and why. A further subject or another cause is news for the operator, while other words are not.
///
/// Anybody may read a subject, so its name is never the path of a file in the volume.
///
/// @param name stays the same for as long as the fault lasts
/// @param node that has the device; empty for the other kinds
@NullMarked
public record Subject(Kind kind, String name, String node, Cause cause) {
    public static final Subject WHOLE = Kind.WHOLE.named("");
    public static final Subject UNKNOWN = Kind.UNKNOWN.named("");

    public enum Kind {
        /// The reporting node, or the volume.
        WHOLE,
        /// Stands for subjects that the report does not list, because they are too many or its node is older.
        UNKNOWN,
        /// By its number in the volume.
        DEVICE,
        /// By its path on the reporting node.
        DISK,
        /// A drive, by its serial number.
        SERIAL,
        /// By its id in the kernel's mount table, and the unit that has it.
        BIND,
        /// By its time.
        CRASH,
        /// A part of the reporting machine's gateway, such as a server or a file.
        GATEWAY,
        /// A loosening of the snapshots' guard, by its number.
        REQUEST,
        SLOT, NODE, TIER, SETTING, MIRROR, QUOTA, TASK, INODE, SPACE, SNAPSHOT, USER;

        public Subject named(Object name) {
            return new Subject(this, name.toString(), "", Cause.UNKNOWN);
        }

        public boolean matches(ConditionSubject subject) {
            return subject.getKind().equals(word(this));
        }
    }

    public enum Cause {
        /// Also for a condition that has only one cause.
        UNKNOWN(""),
        MACHINE_DOWN("the machine is down"),
        FAILED("failed"),
        LEFT_BEHIND("the volume was recovered without the machine"),
        REPAIRING("repair needs no help"),
        NO_ROOM("repair lacks room"),
        TOO_FEW_DISKS("repair lacks disks"),
        GROWING("below the limit, but growing fast"),
        ABOVE_LIMIT("above the limit"),
        DELETED("the directory is deleted"),
        REFUSED("pulls fail"),
        LATE("no recent pull"),
        WRONG_CLOCK("a clock is or was wrong"),
        UNREADABLE_FILES("the source cannot read some files");

        private final String phrase;

        Cause(String phrase) {
            this.phrase = phrase;
        }

        /// A cause of a later version is unknown.
        public static Cause of(ConditionSubject subject) {
            return Stream.of(values()).filter(cause -> word(cause).equals(subject.getCause())).findFirst().orElse(UNKNOWN);
        }

        /// Whether a change to this cause is good news.
        public boolean isRelief() {
            return this == REPAIRING || this == GROWING;
        }
    }

    public Subject on(String owner) {
        return new Subject(kind, name, owner, cause);
    }

    public Subject because(Cause why) {
        return new Subject(kind, name, node, why);
    }

    public ConditionSubject message() {
        return ConditionSubject.newBuilder().setKind(word(kind)).setName(name).setNode(node)
                .setCause(cause == Cause.UNKNOWN ? "" : word(cause)).build();
    }

    private static String word(Enum<?> constant) {
        return constant.name().toLowerCase(Locale.ROOT).replace('_', '-');
    }

    /// Such as "device 3". It is empty for a subject without a name.
    public static String label(ConditionSubject subject) {
        return subject.getName().isEmpty() ? ""
                : Kind.SPACE.matches(subject) ? subject.getName() : subject.getKind() + " " + subject.getName();
    }

    /// Such as "devices 0, 1, 2 on a, device 7 on b".
    public static String list(List<ConditionSubject> subjects) {
        return sentence(subjects, _ -> "", _ -> "");
    }

    /// As [#list], with the causes.
    public static String explain(List<ConditionSubject> subjects) {
        return sentence(subjects, ConditionSubject::getCause, subject -> Cause.of(subject).phrase);
    }

    /// Names the subjects of one machine together if they have the same `likeness`, with the remark of the first one.
    public static String sentence(List<ConditionSubject> subjects, Function<ConditionSubject, Object> likeness,
            Function<ConditionSubject, String> remark) {
        var groups = subjects.stream().collect(Collectors.groupingBy(one -> List.of(one.getKind(), one.getNode(), likeness.apply(one)),
                LinkedHashMap::new, Collectors.toList()));
        return groups.values().stream().map(group -> clause(group, remark.apply(group.getFirst()))).filter(text -> !text.isEmpty())
                .collect(Collectors.joining(", "));
    }

    private static String clause(List<ConditionSubject> group, String remark) {
        var first = group.getFirst();
        var names = first.getName().isEmpty() ? first.getNode()
                : group.size() <= 2 ? group.stream().map(Subject::label).collect(Collectors.joining(" and "))
                : group.stream().map(ConditionSubject::getName).collect(Collectors.joining(", ", first.getKind() + "s ", ""));
        var text = first.getName().isEmpty() || first.getNode().isEmpty() ? names : names + " on " + first.getNode();
        return text.isEmpty() || remark.isEmpty() ? text + remark : "%s (%s)".formatted(text, remark);
    }
}
