/// Keeps the server's journal on the devices: docs/design/journal.md. Start at [TermJournal].
package dev.cairn.quorum.server.persistence;
