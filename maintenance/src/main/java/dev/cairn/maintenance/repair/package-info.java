/// Carries out a repair on a stopped volume's devices, or on overlays of them for a rescue mount. Start at [VolumeRepair].
package dev.cairn.maintenance.repair;
