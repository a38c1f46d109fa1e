/// What the calls of the file system take, return and throw, and the constants that all its parts share. Nothing here knows items.
package dev.cairn.filesystem.values;
