/// A machine of a cluster with owned devices: its disks, the way to the disks of others, and how it founds or joins the cluster.
/// docs/design/copies.md has the steps.
package dev.cairn.node.member;
