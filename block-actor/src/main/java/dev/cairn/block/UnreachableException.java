package dev.cairn.block;

/// No node that serves the device has answered the call. That says nothing about the device, so the call may be repeated.
public class UnreachableException extends DeviceException {
    private static final long serialVersionUID = 1;

    public UnreachableException(String message, Throwable cause) {
        super(message, cause);
    }
}
