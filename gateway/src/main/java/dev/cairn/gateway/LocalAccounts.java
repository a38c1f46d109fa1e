package dev.cairn.gateway;

import java.io.IOException;
import java.util.Collection;
import java.util.List;
import org.jspecify.annotations.NullMarked;

/// The users and groups that a machine knows, from whichever source.
@NullMarked
public interface LocalAccounts {
    /// @param gid a user's primary group; 0 for a group
    record Account(String name, int id, int gid) {}

    /// @param keys names or numbers
    List<Account> users(Collection<?> keys) throws IOException;

    List<Account> groups(Collection<?> keys) throws IOException;

    List<Account> groupsOf(String user) throws IOException;
}
