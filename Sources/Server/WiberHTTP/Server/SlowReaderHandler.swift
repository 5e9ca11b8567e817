import NIOCore
import WiberNIO

/// Resets a connection whose client stops reading in the middle of a response.
///
/// Otherwise the client could occupy one of the limited connections indefinitely.
final class SlowReaderHandler: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = Never

    private let timeout: TimeAmount
    private var limit: Scheduled<Void>?

    /// `timeout` is how long the channel may stay unwritable.
    init(timeout: TimeAmount) { self.timeout = timeout }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        limit?.cancel()
        limit = nil
        if !context.channel.isWritable {
            let channel = context.channel
            limit = context.eventLoop.scheduleTask(in: timeout) { channel.reset() }
        }
        context.fireChannelWritabilityChanged()
    }

    func channelInactive(context: ChannelHandlerContext) {
        limit?.cancel()
        context.fireChannelInactive()
    }
}
