package dev.cairn.transaction.run;

import dev.cairn.transaction.items.Key;
import java.util.ArrayList;
import java.util.List;

/// Several sorted sources seen as one: the source with the lowest key is on top, and of those with equal keys the newest.
final class MergeHeap<S extends MergeHeap.Source> {
    /// A place in a sorted sequence of items.
    static class Source {
        /// 0 is the newest.
        final int rank;
        ItemBlock block;
        int at;
        /// Of the run that `block` belongs to. No gap reaches beyond it.
        Key lastKey;
        /// The block whose gap the source is in, or null.
        ItemBlock gap;

        Source(int rank) {
            this.rank = rank;
        }
    }

    private final Source[] heap;
    private final List<Source> inGap = new ArrayList<>();
    private int size;

    MergeHeap(int sourcesMax) {
        heap = new Source[sourcesMax];
    }

    boolean isEmpty() {
        return size == 0;
    }

    @SuppressWarnings("unchecked")
    S top() {
        return (S) heap[0];
    }

    void add(S source) {
        int i = size++;
        while (i > 0 && before(source, heap[(i - 1) / 2])) {
            heap[i] = heap[(i - 1) / 2];
            i = (i - 1) / 2;
        }
        heap[i] = source;
    }

    /// The top is about to move on, which may take it into a gap or out of one.
    void topLeaves() {
        var top = heap[0];
        if (top.gap != null) inGap.remove(top);
        top.gap = top.block.gapFollows(top.at) && top.block.compare(top.at, top.lastKey) < 0 ? top.block : null;
        if (top.gap != null) inGap.add(top);
    }

    /// Whether unknown keys may be missing between the last key that was left and the top.
    boolean hasGap() {
        return !inGap.isEmpty();
    }

    /// Whether the top item is lost, or a newer version of it may have been in a gap.
    boolean topIsLost() {
        var top = heap[0];
        for (int i = 0; i < inGap.size(); i++)
            if (inGap.get(i).rank < top.rank && inGap.get(i).gap.gapMayHide(top.block.probeHash(top.at))) return true;
        return top.block.lost(top.at);
    }

    /// The source with the newest version of the top key that says something: a value or a deletion. The top if none does.
    Source newestKnown() {
        Source top = heap[0], best = null;
        for (int i = 0; i < size; i++) {
            var each = heap[i];
            boolean known = !each.block.lost(each.at) || !each.block.deleted(each.at);
            if (known && each.block.compare(each.at, top.block, top.at) == 0 && (best == null || each.rank < best.rank)) best = each;
        }
        return best == null ? top : best;
    }

    /// The top has moved on.
    void topMoved() {
        sink(heap[0]);
    }

    void removeTop() {
        var last = heap[--size];
        heap[size] = null;
        if (size > 0) sink(last);
    }

    private void sink(Source source) {
        int i = 0;
        for (int child = 1; child < size; child = 2 * i + 1) {
            if (child + 1 < size && before(heap[child + 1], heap[child])) child++;
            if (!before(heap[child], source)) break;
            heap[i] = heap[child];
            i = child;
        }
        heap[i] = source;
    }

    private static boolean before(Source a, Source b) {
        int order = a.block.compare(a.at, b.block, b.at);
        return order != 0 ? order < 0 : a.rank < b.rank;
    }
}
