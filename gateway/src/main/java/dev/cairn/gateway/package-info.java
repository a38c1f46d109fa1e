/// The rules of the gateways behind a shared address. No class here has a clock, a thread or I/O of its own: each reaches its machine
/// through [Host], which a simulation replaces. See docs/design/shared-address.md.
///
/// Start at [Reconciler], which decides what runs. [Provisioner] turns the [DesiredState] into this machine's files, [CredentialManager]
/// keeps CTDB's secrets in step with it, and [GatewayOperations] changes it. Messages: `cairn/gateway.proto`. Faults: `GatewayHistoryTest`.
package dev.cairn.gateway;
