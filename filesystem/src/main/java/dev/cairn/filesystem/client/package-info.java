/// The one client of a mounted volume, [VolumeClient]. Unlike the packages below it, its methods wait.
package dev.cairn.filesystem.client;
