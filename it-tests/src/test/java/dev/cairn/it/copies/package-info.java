/// Seeded histories of a volume with copies, in a [World] of modelled disks, network and time. A [ClusterHistory] runs whole nodes and
/// an operator there (docs/design/simulation.md), and a [History] the chunk layer alone, under harsher faults.
package dev.cairn.it.copies;
