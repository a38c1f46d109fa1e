/// Brings offline contents back. [StageCore] decides which part comes next, and [Fetcher] fetches it.
package dev.cairn.tier.stage;
