/// The machine of a gateway: its files, units, network and tools. [GatewayHost] observes and acts for the rules of `dev.cairn.gateway`,
/// and [GatewaySupervisor] gives those rules their threads and their clock.
package dev.cairn.gateway.host;
