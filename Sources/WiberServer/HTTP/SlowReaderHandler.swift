import NIOCore

/// Closes a connection whose client stops reading in the middle of a response.
///
/// Otherwise the client could occupy one of the limited connections indefinitely.
final class SlowReaderHandler: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = Never

    private let patience: TimeAmount
    private var limit: Scheduled<Void>?

    /// `timeout` is how long the channel may stay unwritable.
    init(patience: TimeAmount) { self.patience = patience }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        limit?.cancel()
        limit = nil
        if !context.channel.isWritable {
            let channel = context.channel
            limit = context.eventLoop.scheduleTask(in: patience) { channel.close(promise: nil) }
        }
        context.fireChannelWritabilityChanged()
    }

    func channelInactive(context: ChannelHandlerContext) {
        limit?.cancel()
        context.fireChannelInactive()
    }
}
