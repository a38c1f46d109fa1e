/// Decides where copies go, and when they may be dropped. [Placement] makes the plans, which the server journals.
package dev.cairn.replication.planner;
