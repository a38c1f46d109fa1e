package dev.cairn.block;

/// The node that serves the device has restarted, and writes that it had acknowledged are gone. The device itself works.
public class WritesLostException extends DeviceException {
    private static final long serialVersionUID = 1;

    public WritesLostException(String message) {
        super(message);
    }
}
