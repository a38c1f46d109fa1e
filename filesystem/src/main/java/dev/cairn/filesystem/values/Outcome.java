package dev.cairn.filesystem.values;

/// How a call ended whose work may be larger than one operation.
public enum Outcome {
    /// All of it is done.
    DONE,
    /// A bounded part of the work that has to come first was done, or the file changed under the caller: what this
    /// operation changed stands, and the same call is to be made again as a new operation.
    AGAIN;

    /// What a step of a truncation or deletion returns instead of the place where the next one goes on.
    public static final long STEPS_DONE = -1;
}
