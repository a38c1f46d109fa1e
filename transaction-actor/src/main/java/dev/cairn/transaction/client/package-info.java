/// A mount in a running node. [MountClient] is the front door and owns the threads; the [Coordinator] is the actor around the core.
package dev.cairn.transaction.client;
