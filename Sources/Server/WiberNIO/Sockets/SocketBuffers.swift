import NIOCore
import WiberNode
import WiberShardContext

/// A payload that several connections get, and the number of backlogs that hold it.
final class SharedBuffer {
    let buffer: ByteBuffer
    fileprivate var holders = 0

    fileprivate init(_ payload: SharedBytes) { buffer = ByteBuffer(bytes: payload.bytes) }
}

/// Tracks the buffer that a channel keeps between reads, and frees it on demand.
///
/// NIO pools a channel's receive buffers and never shrinks them, so an idle connection would keep
/// 256 KiB after one burst. Reducing the pool to one buffer drops all but the first. Holding on to
/// that first, small buffer keeps NIO from growing it.
struct ReceiveBuffer {
    /// The reads per event, which is also the size of the pool.
    ///
    /// With more, a client's first publishes would wait for its later ones before they are synced.
    static let poolSize: UInt = 2
    /// A buffer up to this size is not worth freeing, in bytes.
    private static let smallSize = 4 << 10

    private var first: ByteBuffer?
    private var size = 0
    /// Whether the last read was large or filled its buffer, so that NIO may offer a larger one.
    private(set) var mayGrow = false

    /// Notes the buffer of a read, and returns by how many bytes the freeable memory has grown.
    mutating func note(_ buffer: ByteBuffer) -> Int {
        if first == nil { first = buffer }
        mayGrow = buffer.capacity > Self.smallSize || buffer.readableBytes == buffer.capacity
        guard buffer.capacity > max(size, Self.smallSize) else { return 0 }
        defer { size = buffer.capacity }
        return buffer.capacity - size
    }

    mutating func release(in channel: any Channel) {
        guard size > 0 else { return }
        size = 0
        // This fails only on a closed channel.
        try? channel.syncOptions?.setOption(.maxMessagesPerRead, value: 1)
        try? channel.syncOptions?.setOption(.maxMessagesPerRead, value: Self.poolSize)
    }
}

/// Bounds the memory that the sockets of one event loop use besides the shard's.
final class SocketBuffers {
    static let receiveAllocator = AdaptiveRecvByteBufferAllocator(
        minimum: 1_024,
        initial: 1_024,
        maximum: 256 << 10
    )
    static let clientWaterMark = ChannelOptions.Types.WriteBufferWaterMark(
        low: 256 << 10,
        high: 1 << 20
    )
    static let linkWaterMark = ChannelOptions.Types.WriteBufferWaterMark(
        low: 4 << 20,
        high: 16 << 20
    )
    /// The most bytes that the large receive buffers of all loops take together.
    private static let receiveBytesMax = 8 << 20

    private let loop: any EventLoop
    private let receiveLimit: Int
    /// The buffers of this turn's shared payloads.
    private var shared: [ObjectIdentifier: SharedBuffer] = [:]
    /// The bytes of shared buffers that at least one backlog holds.
    private(set) var sharedBacklogBytes = 0
    /// Connections with a large receive buffer, some of them more than once.
    private var readers: [ConnectionHandler] = []
    private var receiveBytes = 0
    private var isReleaseScheduled = false

    init(on loop: any EventLoop, oneOf loopCount: Int) {
        self.loop = loop
        receiveLimit = Self.receiveBytesMax / loopCount
    }

    /// Limits a channel to one read of 1 KiB per event, or lifts that limit.
    static func setSmallReads(_ isSmall: Bool, on channel: any Channel) {
        let allocator: any RecvByteBufferAllocator =
            isSmall ? FixedSizeRecvByteBufferAllocator(capacity: 1_024) : receiveAllocator
        let reads = isSmall ? 1 : ReceiveBuffer.poolSize
        // This fails only on a closed channel.
        try? channel.syncOptions?.setOption(.recvAllocator, value: allocator)
        try? channel.syncOptions?.setOption(.maxMessagesPerRead, value: reads)
    }

    /// The one buffer for all connections that get `payload` in this turn.
    func buffer(of payload: SharedBytes) -> SharedBuffer {
        if let buffer = shared[ObjectIdentifier(payload)] { return buffer }
        let buffer = SharedBuffer(payload)
        shared[ObjectIdentifier(payload)] = buffer
        return buffer
    }

    func endTurn() {
        if !shared.isEmpty { shared.removeAll() }
    }

    func changeHolders(of shared: SharedBuffer, by change: Int) {
        if shared.holders == 0 { sharedBacklogBytes += shared.buffer.readableBytes }
        shared.holders += change
        if shared.holders == 0 { sharedBacklogBytes -= shared.buffer.readableBytes }
    }

    func noteReceiveBuffer(of handler: ConnectionHandler, grewBy growth: Int) {
        guard growth > 0 else { return }
        readers.append(handler)
        receiveBytes += growth
        if receiveBytes > receiveLimit { releaseReceiveBuffers() }
        guard !isReleaseScheduled else { return }
        isReleaseScheduled = true
        loop.assumeIsolated().scheduleTask(in: .seconds(1)) { [self] in
            isReleaseScheduled = false
            releaseReceiveBuffers()
        }
    }

    private func releaseReceiveBuffers() {
        for handler in readers { handler.releaseReceiveBuffer() }
        readers.removeAll(keepingCapacity: true)
        receiveBytes = 0
    }
}
