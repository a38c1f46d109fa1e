/// Copies changed files to the store. [CopyRules] and [Upload] decide, and [Copier] works through a batch.
package dev.cairn.tier.copy;
