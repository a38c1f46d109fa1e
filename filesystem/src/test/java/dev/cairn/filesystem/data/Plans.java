package dev.cairn.filesystem.data;

import dev.cairn.filesystem.values.Sizes;

/// What tests in other packages need to know about a plan.
public final class Plans {
    private Plans() {}

    public static boolean endsBeforeSettledBlock(DataPlan plan) {
        return plan.end() == plan.settledBlock * Sizes.BLOCK_BYTES;
    }
}
