/// SMB, NFS and S3 behind one address, which CTDB moves: see docs/design/shared-address.md. Start at [GatewaySupervisor].
package dev.cairn.node.gateway;
