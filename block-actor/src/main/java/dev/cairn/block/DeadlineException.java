package dev.cairn.block;

/// The device has not answered a call in time. A transfer that has begun goes on, and may still change the device.
public class DeadlineException extends DeviceException {
    private static final long serialVersionUID = 1;

    public DeadlineException(String message) {
        super(message);
    }
}
