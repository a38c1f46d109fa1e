/// Whether a file that a node or an agent is about to obey could have been written or replaced by somebody else.
package dev.cairn.node.trust;
