/// The one client of a mounted volume, [VolumeClient]. Unlike the rest of this module, its methods wait.
package dev.cairn.filesystem.client;
