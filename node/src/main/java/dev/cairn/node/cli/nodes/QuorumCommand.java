package dev.cairn.node.cli.nodes;

import dev.cairn.block.QuorumSlot;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.config.Advice;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.stopped.StoppedVolume;
import dev.cairn.proto.SlotReport;
import dev.cairn.proto.SlotsChanged;
import dev.cairn.quorum.QuorumException;
import dev.cairn.quorum.SlotChange;
import java.io.IOException;
import java.net.SocketTimeoutException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

@Command(name = "quorum",
        description = {"Changes the quorum slots of a mounted volume, one at a time. 'cairn status' shows them.", "",
            // Lines of 80 columns at most: picocli breaks longer ones without regard to the second column.
            "  add NR,ADDR,PORT      adds a slot; ADDR may be a host name, and PORT is",
            "                        12345 if it is left out",
            "  replace NR,ADDR,PORT  gives the slot to another machine, or restarts it",
            "                        with an empty journal on the same one",
            "  remove NR             removes a slot; its node's mount continues without one",
            "  move NR,ADDR,PORT...  gives slots new addresses while no node runs; name",
            "                        META DATA or --state instead of DIR", "",
            "More than half of the other slots must be running. Then mount the volume on the new slot's machine (quorum_slot_nr=NR):",
            "it catches up by itself, and votes from then on.", "",
            "Replacing or removing a slot that is down also confirms that its machine is off, as 'cairn fence' does. Switch it off first."})
final class QuorumCommand extends StateCommand.Printing {
    private static final Duration WITHIN = Duration.ofSeconds(90);

    @Parameters(index = "0", paramLabel = "add|replace|remove|move", description = "What to do.")
    String action;

    @Parameters(index = "1", paramLabel = "SLOT", description = "As for mkfs -Q; to remove one, its number.")
    String slot;

    @Parameters(index = "2..*", paramLabel = "DIR", description = "The mount point on a node with a quorum slot.")
    List<String> rest = List.of();

    private QuorumSlot slot(String text) {
        return parsed(() -> AddressChoice.slot(text, progress()::warn));
    }

    private void move() throws IOException {
        var slots = new ArrayList<QuorumSlot>();
        var paths = new ArrayList<Path>();
        slots.add(slot(slot));
        for (var argument : rest)
            if (argument.matches("\\d+,.*")) slots.add(slot(argument));
            else paths.add(absolutePath(argument));
        var all = StoppedVolume.move(volume(paths).pair(), slots).stream().map(QuorumSlot::toString).toList();
        if (json) json(SlotsChanged.newBuilder().addAllSlots(all));
        else print("quorum slots: %s", String.join("  ", all));
    }

    @Override
    public void run() throws IOException {
        if (action.equals("move")) move();
        else change();
    }

    private void announce(SlotChange change, List<SlotReport> slots) {
        int nr = change.nr();
        for (var former : slots.stream().filter(one -> one.getNr() == nr).toList()) {
            try {
                // The node decides whether an only voter may get another address.
                if (change instanceof SlotChange.Remove || slots.stream().filter(SlotReport::getVotes).count() > 1) {
                    SlotChange.requireMajorityWithout(nr, slots);
                }
            } catch (QuorumException refusal) {
                throw new CommandFailure(refusal.getMessage(), refusal);
            }
            if (change instanceof SlotChange.Replace(var next)) {
                progress().announce("about to give slot %d to %s; its machine at %s %s".formatted(nr, next.hostAndPort(),
                        former.getAddress(), former.getUp() ? "runs" : "is down, and will count as off"));
            } else {
                print("Removing slot %d at %s, which %s. %d of the remaining %d must run.", nr, former.getAddress(),
                        former.getUp() ? "runs" : "is down", (slots.size() - 1) / 2 + 1, slots.size() - 1);
            }
        }
    }

    private void change() throws IOException {
        if (rest.size() != 1 || stateOption != null) throw usage("want one slot and DIR, the mount point");
        var numeric = action.equals("add") || action.equals("replace") ? slot(slot).toString() : slot;
        var change = parsed(() -> SlotChange.parse(action, numeric));
        var started = switch (change) {
            case SlotChange.Add(var added) -> added;
            case SlotChange.Replace(var replaced) -> replaced;
            case SlotChange.Remove _ -> null;
        };
        var dir = absolutePath(rest.getFirst());
        SlotsChanged changed;
        try {
            var node = NodeClient.mountedAt(environment(), dir);
            if (!(change instanceof SlotChange.Add) && !json) announce(change, node.status().report().getSlotsList());
            changed = node.order("/slots?do=%s&slot=%s".formatted(action, started == null ? slot : started), WITHIN, SlotsChanged.newBuilder()).build();
        } catch (SocketTimeoutException e) {
            throw new CommandFailure("the node has not answered; 'cairn status' shows the slots", e);
        }
        if (json) {
            json(changed);
            return;
        }
        print("quorum slots: %s", String.join("  ", changed.getSlotsList()));
        if (changed.getFenced()) print("The former machine of slot %d counts as off now: nobody waits for it any more.", change.nr());
        if (!changed.getNotFenced().isEmpty()) progress().warn("the former machine of the slot does not count as off: " + changed.getNotFenced());
        var state = NodeClient.serving(environment(), dir).filter(StateDirectory::exists);
        var advice = state.map(this::adviceFor).orElseGet(environment()::advice).withDir(dir);
        if (changed.getStartAgain()) print("%s", advice.complete("This node has the devices open exclusively. "
                + "Restart it to share them: 'cairn down --state STATE', then 'cairn up --state STATE DIR'."));
        // An only slot that has moved needs nothing but that restart.
        if (started == null || changed.getSlotsCount() == 1) return;
        if (changed.getExclusive()) {
            // A node whose mount is refused exits, and the volume may then lack its majority.
            print("%s", advice.complete(("The volume allows one mount at a time. On the machine with %s, run 'cairn node CONFIG' with the devices, "
                    + "slot = %d and no mounts; docs/reference/configuration.md describes that file.")
                    .formatted(started.address(), started.nr())));
            return;
        }
        // The paths and the fence command are this machine's. They are right there too if the machines are set up alike.
        var fence = state.flatMap(own -> NodeConfig.load(own.config()).fenceCommand()).map(command -> ",fence=" + Advice.quote(command)).orElse("");
        print("%s", advice.complete("On the machine with %s, with its own paths if they differ: 'cairn mount -o quorum_slot_nr=%d,metadev_path=META%s DATA DIR'"
                .formatted(started.address(), started.nr(), fence)));
    }
}
