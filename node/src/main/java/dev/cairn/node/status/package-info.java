/// What a node says about itself: [NodeStatus] at one moment, and a [Condition] for each thing that is wrong.
package dev.cairn.node.status;
