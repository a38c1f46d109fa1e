package dev.cairn.block;

/// On whose behalf a device is used: a mount, in one of its epochs. A fence names both.
public record DeviceUser(long rid, long epoch) {}
