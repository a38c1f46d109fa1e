/// Fetches small files ahead of a program that reads a directory in order. `docs/design/prefetch.md` has the design.
///
/// Start at [Prefetcher], through which programs' reads pass. [Predictor] decides what to fetch, from the orders of a [FileOrders].
/// [PrefetchedFile] decides whether fetched bytes may be used, and [RangeRead] is one request to the devices.
package dev.cairn.filesystem.prefetch;
