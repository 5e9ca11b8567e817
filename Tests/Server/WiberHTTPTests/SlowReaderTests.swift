import NIOCore
import NIOEmbedded
import Testing

@testable import WiberHTTP

@Suite("An HTTP client that stops reading")
struct SlowReaderTests {
    private func channel() throws -> EmbeddedChannel {
        let channel = EmbeddedChannel(handler: SlowReaderHandler(timeout: .seconds(60)))
        try channel.connect(to: SocketAddress(ipAddress: "127.0.0.1", port: 1)).wait()
        return channel
    }

    private func set(_ channel: EmbeddedChannel, isWritable: Bool) {
        channel.isWritable = isWritable
        channel.pipeline.fireChannelWritabilityChanged()
    }

    @Test func `the connection is closed after the timeout`() throws {
        let channel = try channel()
        set(channel, isWritable: false)
        channel.embeddedEventLoop.advanceTime(by: .seconds(59))
        #expect(channel.isActive)
        channel.embeddedEventLoop.advanceTime(by: .seconds(1))
        #expect(!channel.isActive)
    }

    @Test func `the connection stays open while the client reads slowly`() throws {
        let channel = try channel()
        for _ in 0..<10 {
            set(channel, isWritable: false)
            channel.embeddedEventLoop.advanceTime(by: .seconds(50))
            set(channel, isWritable: true)
        }
        channel.embeddedEventLoop.advanceTime(by: .seconds(600))
        #expect(channel.isActive)
        _ = try channel.finish()
    }
}
