/// What an item is, and how items are read, wherever they are kept. Start at [Items].
package dev.cairn.transaction.items;
