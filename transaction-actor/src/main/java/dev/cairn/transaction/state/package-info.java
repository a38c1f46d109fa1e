/// What one mount holds: its [Transactions], its locks ([LockClient]), inode numbers and limits. Nothing here sends, waits or knows the
/// time. An [Attempt] is what an operation sees of it, and [Prerequisites] what the attempt lacked. Only the mount's core uses this
/// package.
package dev.cairn.transaction.state;
