/// General tools that know nothing about devices or volumes. Every module may use them.
package dev.cairn.util;
