/// What all of the server's rules share: the [DecisionDraft] that they write to, the settings, and the [NodeTable].
package dev.cairn.quorum.server.decision;
