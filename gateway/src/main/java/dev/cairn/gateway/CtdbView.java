package dev.cairn.gateway;

import java.util.List;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import org.jspecify.annotations.NullMarked;

/// What this machine's CTDB says about its cluster.
///
/// @param members      by their numbers
/// @param holder       the number of the member with the address, or -1
/// @param joined       its first recovery is over, so it has the cluster's databases
/// @param isLeaderless this machine has the address, but hears no leader, who may have given it to another one
@NullMarked
public record CtdbView(List<Member> members, int holder, boolean joined, boolean isLeaderless) {
    public static final CtdbView UNKNOWN = new CtdbView(List.of(), -1, false, false);

    /// @param active  it takes part in the databases
    /// @param healthy it may have the address
    public record Member(boolean connected, boolean active, boolean healthy) {
        static final Member ABSENT = new Member(false, false, false);
    }

    Member member(int number) {
        return number >= 0 && number < members.size() ? members.get(number) : Member.ABSENT;
    }

    boolean anyBesides(int number, Predicate<Member> test) {
        return IntStream.range(0, members.size()).anyMatch(other -> other != number && test.test(members.get(other)));
    }
}
