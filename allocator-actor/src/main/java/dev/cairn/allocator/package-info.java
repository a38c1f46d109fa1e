/// Space: which blocks are free, who holds which, and how many have to stay in reserve. Section 6 of docs/architecture.md is the contract.
///
/// Each mount has an [Allocator] actor. Its [AllocatorCore] asks the server for refills, turns their low flags into the [SpaceTerms] that
/// say what is reserved and when ENOSPC comes, and takes freed blocks through discard and back to the server. It supplies a
/// [MountShare], which lives in the transaction coordinator, so that operations allocate without a message.
///
/// [SpacePools] is the server's account of a volume. It runs inside the server, which journals space together with the commit.
/// [ReservePolicy] has the sizes of reserves and refills for both sides, and [ExtentSet] is the set of blocks under everything.
package dev.cairn.allocator;
