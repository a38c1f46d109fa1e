package dev.cairn.node;

import dev.cairn.node.scrub.Scrubber;
import dev.cairn.proto.CheckReport;
import dev.cairn.proto.FormatRaised;
import dev.cairn.proto.NodeReport;
import dev.cairn.proto.Resized;
import dev.cairn.proto.SlotsChanged;
import dev.cairn.proto.SpaceReport;
import dev.cairn.quorum.SlotChange;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;

/// The open volume of a node, as [Node] sees it: its devices, its quorum slot and its mounts. [LocalVolume] is the real
/// one.
interface Volume {
    String fsid();

    /// The server's, once it has been heard.
    OptionalLong term();

    /// Where the server is, in words.
    String server();

    List<NodeStatus.Mount> mounts();

    Optional<SpaceReport> space();

    List<Condition> conditions();

    /// The whole volume, as far as slots and server say something of it: who is there, and who has mounted it.
    void describe(NodeReport.Builder report);

    /// Returns when the mount serves.
    void mount(NodeConfig.Mount mount) throws IOException;

    /// Takes the mount away, commits, and says farewell to the server. A mount in use is refused, unless `lazy`, and so is one
    /// whose changes cannot be committed now but perhaps later.
    ///
    /// @return what has become of changes that could not be committed, for an operator; empty when all is durable
    Optional<String> unmount(Path dir, boolean lazy) throws IOException;

    /// The node is about to end: a [#mount] that waits for the server, now or later, throws a CancellationException.
    default void cancelMounting() {}

    /// Commits everything done so far through any mount.
    void sync() throws IOException;

    /// Walks everything that is committed by now.
    ///
    /// @param recount add what totals lack; refused when anything else is wrong
    CheckReport check(boolean recount) throws IOException;

    /// Empty while nothing is mounted.
    default Optional<Scrubber> scrubber() {
        return Optional.empty();
    }

    /// Grows what the volume uses of its devices to so many bytes, rounded down to blocks; one that is not named stays as it
    /// is, and without any both grow to the size that the devices have.
    Resized resize(OptionalLong metadataBytes, OptionalLong dataBytes) throws IOException;

    /// An operator knows that the machine of this mount, which is in the way, is off.
    void fence(long rid) throws IOException;

    /// Raises the volume's format to the newest; refused while a node does not know it.
    FormatRaised upgrade() throws IOException;

    /// Changes the volume's quorum slots.
    SlotsChanged change(SlotChange change) throws IOException;

    /// Ends the quorum slot and closes the devices; the mounts have gone before.
    void close() throws IOException;
}
