package dev.cairn.quorum.access;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.Formats;
import dev.cairn.block.SlotMark.Health;
import dev.cairn.link.Link;
import dev.cairn.link.LinkClient;
import dev.cairn.link.LinkRequest;
import dev.cairn.link.LinkService;
import dev.cairn.link.ReaderFilter;
import dev.cairn.proto.DescribeVolume;
import dev.cairn.proto.Introduced;
import dev.cairn.proto.MountRefused;
import dev.cairn.proto.NodeRequest;
import dev.cairn.proto.RefuseMount;
import dev.cairn.proto.SharedEventList;
import dev.cairn.proto.SummariesExchanged;
import dev.cairn.proto.VolumeDescribed;
import dev.cairn.quorum.journal.SlotTrouble;
import dev.cairn.quorum.server.ServerStatus;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.LongFunction;
import java.util.function.Supplier;
import java.util.stream.Stream;

/// What a node says about itself and its volume to others.
public final class NodeService implements LinkService {
    /// Of the service on a link.
    public static final int NUMBER = 3;

    /// @param waitsFor see [ServerAccess#waitsFor]
    /// @param reaches  the other slots that answer this node; empty if it has no slot or does not say
    /// @param trouble  of this node's slot
    public record Description(DeviceLabel label, Optional<String> waitsFor, Optional<Set<Integer>> reaches, String version, int formatMax,
            boolean hasServer, boolean admitsReaders, Optional<SlotTrouble> trouble) {
        /// Of this node.
        public Description(DeviceLabel label, ServerAccess server) {
            this(label, server.waitsFor(), server.slots().map(quorum -> quorum.reach().answering()), Formats.programVersion(), Formats.NEWEST,
                    server.slots().isPresent() && server.status().phase() == ServerStatus.Phase.SERVING, true,
                    server.slots().flatMap(quorum -> quorum.troubleOf(server.status().slot())));
        }
    }

    private final Supplier<Description> description;
    private final Neighbours neighbours;
    private final LongFunction<CompletionStage<Void>> gates;
    private final NodeSummaries summaries;
    private final SharedEvents events;

    /// @param neighbours learn who introduces himself
    /// @param gates      see [NodeFencing]
    public NodeService(Supplier<Description> description, Neighbours neighbours, LongFunction<CompletionStage<Void>> gates,
            NodeSummaries summaries, SharedEvents events) {
        this.events = events;
        this.description = description;
        this.neighbours = neighbours;
        this.gates = gates;
        this.summaries = summaries;
    }

    /// Asks the other side of a link.
    public static CompletionStage<Description> describe(Link link) {
        return link.ask(NUMBER, NodeRequest.newBuilder().setDescribeVolume(DescribeVolume.getDefaultInstance()).build(), VolumeDescribed.parser())
                .thenApply(said -> new Description(DeviceLabel.fromBytes(said.getLabel().toByteArray()),
                        Optional.of(said.getWaitsFor()).filter(why -> !why.isEmpty()),
                        said.hasReaches() ? Optional.of(Set.copyOf(said.getReaches().getSlotsList())) : Optional.empty(),
                        Formats.versionOfField(said.getVersion()), Formats.ofField(said.getFormatMax()), said.getHasServer(),
                                said.getAdmitsReaders(), trouble(said)));
    }

    /// A kind of trouble that only a later version knows counts as the worst one.
    private static Optional<SlotTrouble> trouble(VolumeDescribed said) {
        var trouble = said.getSlotTrouble();
        var health = Stream.of(Health.values()).filter(known -> known.ordinal() == trouble.getHealth()).findFirst().orElse(Health.DISK_FAILED);
        return said.hasSlotTrouble() ? Optional.of(new SlotTrouble(trouble.getSlot(), health, trouble.getWhat())) : Optional.empty();
    }

    /// Exchanges summaries over each link that is up. That needs no server, because an operator looks most when there is none. A failure
    /// leaves the summaries to grow stale, which the reader is told.
    ///
    /// @param wantsAll asks for the summaries of all nodes, and not only for those of the slots
    public static CompletableFuture<Void> exchange(List<LinkClient> links, NodeSummaries summaries, boolean wantsAll) {
        var request = NodeRequest.newBuilder().setExchangeSummaries(summaries.question(wantsAll)).build();
        return CompletableFuture.allOf(links.stream().flatMap(client -> client.linkNow().stream())
                .map(link -> link.ask(NUMBER, link.clientKeyId() == 0 ? request : ReaderFilter.stripped(request), SummariesExchanged.parser())
                        .thenAccept(summaries::heard).exceptionally(_ -> null))
                .map(CompletionStage::toCompletableFuture).toArray(CompletableFuture<?>[]::new));
    }

    /// A slot before version 0.9 answers with a failure.
    public static CompletionStage<Void> exchangeEvents(Link link, SharedEvents events) {
        return events.exchange(list -> link.ask(NUMBER, NodeRequest.newBuilder().setExchangeEvents(list).build(), SharedEventList.parser()));
    }

    /// Asks the other side to refuse the mount's I/O. Done when it does, and all that had begun has ended.
    static CompletionStage<Void> refuse(Link link, long rid) {
        return link.ask(NUMBER, NodeRequest.newBuilder().setRefuseMount(RefuseMount.newBuilder().setRid(rid)).build(), MountRefused.parser())
                .thenApply(_ -> null);
    }

    @Override
    public void serve(LinkRequest request) throws InvalidProtocolBufferException {
        var asked = request.message(NodeRequest.parser());
        switch (asked.getBodyCase()) {
            case DESCRIBE_VOLUME -> {
                var said = description.get();
                var label = request.link().clientKeyId() == 0 ? said.label.forOtherNodes() : said.label.forReaders();
                var reply = VolumeDescribed.newBuilder().setLabel(ByteString.copyFrom(label.toBytes())).setWaitsFor(said.waitsFor.orElse(""))
                        .setVersion(said.version).setFormatMax(said.formatMax).setHasServer(said.hasServer).setAdmitsReaders(said.admitsReaders);
                said.reaches.ifPresent(slots -> reply.getReachesBuilder().addAllSlots(slots));
                said.trouble.filter(_ -> request.link().clientKeyId() == 0).ifPresent(trouble ->
                        reply.getSlotTroubleBuilder().setSlot(trouble.slot()).setHealth(trouble.health().ordinal()).setWhat(trouble.what()));
                request.reply(reply.build());
            }
            case INTRODUCE -> {
                neighbours.introduced(request.link(), asked.getIntroduce());
                if (asked.getIntroduce().getQuiet()) {
                    request.link().quiet();
                    request.reply(Introduced.getDefaultInstance());
                }
            }
            case REFUSE_MOUNT -> gates.apply(asked.getRefuseMount().getRid()).whenComplete((_, failure) -> {
                if (failure == null) request.reply(MountRefused.getDefaultInstance());
                else request.fail(String.valueOf(failure.getMessage()));
            });
            case EXCHANGE_SUMMARIES -> request.reply(summaries.answer(asked.getExchangeSummaries()));
            case EXCHANGE_EVENTS -> request.reply(events.answer(asked.getExchangeEvents()));
            case BODY_NOT_SET -> request.fail("this node does not know the question");
        }
    }
}
