/// Proves that copies exist and are sound. [VerifyPlan] decides which are read, and [Verifier] goes through them.
package dev.cairn.tier.verify;
