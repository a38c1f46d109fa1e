/// The server of a volume, and the quorum slots that elect it. Each package knows only those above it in this list:
///
///     journal ... what a slot has fsynced, alone or with the others
///     state ..... what the server's events add up to
///     server .... the one authority over space, locks, commit logs and mounts
///     access .... how nodes reach the server and each other, and how a node is fenced
///     slots ..... a slot at work: joining, election, hosting the server
///
/// This package has what they share. [CairnSerializer] decides what travels and what is kept. Which loggers to turn down, and why, is in
/// `logback-quiet.xml`.
package dev.cairn.quorum;
