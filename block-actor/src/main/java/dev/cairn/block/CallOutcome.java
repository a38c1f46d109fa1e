package dev.cairn.block;

import org.jspecify.annotations.NullMarked;

/// How a call that a [DeviceQueue] has started has ended. Only [Done] promises anything, and only [Failed] can be the device's fault.
@NullMarked
sealed interface CallOutcome {
    record Done() implements CallOutcome {}

    /// The call's guard has stopped it. The device has not seen the call, so everything is as it was before.
    record Refused(DeviceException why) implements CallOutcome {}

    /// The call may have been carried out in part.
    record Failed(Throwable why) implements CallOutcome {}

    @FunctionalInterface
    interface Work {
        void run() throws DeviceException;
    }

    /// Does the work, unless the guard refuses it.
    static CallOutcome of(DeviceCall.Guard guard, Work work) {
        try {
            try {
                guard.check();
            } catch (FencedException | UnreachableException refusal) {
                return new Refused(refusal);
            }
            work.run();
            return new Done();
        } catch (DeviceException | RuntimeException | Error e) {
            return new Failed(e);
        }
    }

    /// Whether the medium has answered, be it with an error. Only then does the call's duration say something about the medium.
    default boolean isOfMedium() {
        return this instanceof Done || (this instanceof Failed(DeviceException why) && why.isOfMedium());
    }
}
