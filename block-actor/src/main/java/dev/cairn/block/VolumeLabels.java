package dev.cairn.block;

import java.util.List;
import java.util.function.UnaryOperator;

/// Where a node keeps the volume's label, and the changes of it: on the pair ([VolumeDevices]), or in a file of its own ([LabelFile]).
public abstract sealed class VolumeLabels permits VolumeDevices, LabelFile {
    /// Read without the lock, which is held while a device may hang.
    private volatile DeviceLabel label;

    VolumeLabels(DeviceLabel label) {
        this.label = label;
    }

    abstract DeviceLabel load() throws DeviceException;

    /// Durably.
    abstract void store(DeviceLabel next) throws DeviceException;

    public DeviceLabel label() {
        return label;
    }

    /// Writes to the labels that the server's journal exists from now on. To be called when the journal has been
    /// started for the first time; a later start that finds it empty has lost it. Does nothing when it stands there.
    public synchronized void markJournalBorn() throws DeviceException {
        if (!label.journalBorn()) {
            change(DeviceLabel::withJournalBorn);
        }
    }

    final void change(UnaryOperator<DeviceLabel> how) throws DeviceException {
        // The server may have been on another node, which has changed them.
        var next = how.apply(load());
        store(next);
        label = next;
    }

    /// Reads the labels again: what another node has changed shows in [#label] from now on.
    public synchronized DeviceLabel reread() throws DeviceException {
        label = load();
        return label;
    }

    /// Writes to the labels that the volume has these slots from now on, unless they say so, or have a later version.
    public synchronized void follow(SlotTable slots) throws DeviceException {
        if (slots.version() > label.slots().version()) {
            change(now -> slots.version() > now.slots().version() ? now.withSlots(slots) : now);
        }
    }

    /// Writes new addresses of slots to the labels, see [SlotTable#at]. No node of the volume may run.
    public synchronized void move(List<QuorumSlot> moved) throws DeviceException {
        change(now -> now.withSlots(now.slots().at(moved)));
    }

    /// Writes a secret to the labels, and adds nodes to those that are left out.
    ///
    /// @throws DeviceException when the labels do not have the secret `before` any more; nothing has changed then
    public synchronized void changeSecret(String before, String next, List<String> leftOut) throws DeviceException {
        if (!reread().secret().equals(before)) {
            throw new DeviceException("another command has changed the secret at the same moment; try again");
        }
        change(now -> now.withSecret(next, leftOut));
    }

    /// Writes to the labels that all slots are new, see [SlotTable#refounded]. No node of the volume may run.
    public synchronized void refoundSlots() throws DeviceException {
        change(now -> now.withSlots(now.slots().refounded()));
    }

    /// Writes a higher format to the labels. Programs that do not know it refuse the devices from then on.
    public synchronized void raiseFormat(int format) throws DeviceException {
        if (format > label.format()) {
            change(now -> format > now.format() ? now.withFormat(format) : now);
        }
    }
}
