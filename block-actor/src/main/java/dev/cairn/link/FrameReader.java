package dev.cairn.link;

import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;

/// Puts frames together again, each in memory of just its size.
final class FrameReader extends ChannelInboundHandlerAdapter {
    private final ByteBuf header = Unpooled.buffer(Frame.BODY_AT, Frame.BODY_AT);
    private ByteBuf body;
    private int bodyMax;
    private Runnable heard = () -> {};

    /// @param bodyMax of frames until [#admit]: who has not shown the secret yet does not get much memory
    FrameReader(int bodyMax) {
        this.bodyMax = bodyMax;
    }

    /// @param onBytes runs whenever bytes arrive, because a whole frame can take seconds on a slow or long link
    void admit(int bytesMax, Runnable onBytes) {
        bodyMax = bytesMax;
        heard = onBytes;
    }

    @Override
    public void channelRead(ChannelHandlerContext context, Object message) throws LinkException {
        var in = (ByteBuf) message;
        try {
            if (in.isReadable()) heard.run();
            while (in.isReadable()) {
                if (body == null) {
                    in.readBytes(header, Math.min(in.readableBytes(), header.writableBytes()));
                    if (header.isWritable()) return;
                    int length = header.getInt(Frame.LENGTH_AT);
                    if (length < 0 || length > bodyMax || Frame.kind(header.getUnsignedShort(Frame.KIND_AT)) == null
                            || header.getInt(Frame.MESSAGE_LENGTH_AT) < 0 || header.getInt(Frame.MESSAGE_LENGTH_AT) > length)
                        throw new LinkException("sends what is no frame of this protocol");
                    body = length == 0 ? Unpooled.EMPTY_BUFFER : context.alloc().directBuffer(length, length);
                }
                in.readBytes(body, Math.min(in.readableBytes(), body.writableBytes()));
                if (!body.isWritable()) context.fireChannelRead(next());
            }
        } finally {
            in.release();
        }
    }

    private Frame next() {
        var frame = new Frame(Frame.kind(header.getUnsignedShort(Frame.KIND_AT)), header.getUnsignedShort(Frame.SERVICE_AT),
                header.getLong(Frame.REQUEST_AT), header.getInt(Frame.MESSAGE_LENGTH_AT), body);
        header.clear();
        body = null;
        return frame;
    }

    @Override
    public void handlerRemoved(ChannelHandlerContext context) {
        if (body != null) body.release();
        body = null;
    }
}
