/// What is asked of a volume as a whole: [Indexes], and the long reads behind `cairn changes` and `cairn find`. They change nothing.
package dev.cairn.filesystem.feed;
