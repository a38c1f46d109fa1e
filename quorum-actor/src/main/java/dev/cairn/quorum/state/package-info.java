/// What a server knows durably: the [ServerState] that a replay of the journal gives, and its tables. Only events change it.
package dev.cairn.quorum.state;
