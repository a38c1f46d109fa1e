/// What one mount tells `cairn top` about its programs. Start at [ActivityReporter]. docs/design/activity.md has the design.
package dev.cairn.fuse.activity;
