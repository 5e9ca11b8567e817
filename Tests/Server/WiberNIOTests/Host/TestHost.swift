import Foundation
import Glibc
import NIOCore
import Testing
import WiberBase
import WiberDedup
import WiberIndexFiles
import WiberLog
import WiberNode
import WiberShardContext

@testable import WiberNIO

/// A single-node cluster on free ports, with a new data directory.
final class TestHost: Sendable {
    enum Event: Sendable, Equatable {
        case trace(String)
        case fatal(String)
        case stopped
    }

    /// The numbers of I/O threads with which a test of sockets runs.
    static let threadCounts = [0, 3]

    let host: ShardHost
    let disk: TestDisk
    let port: Int
    private let folder: String
    /// The callbacks of the host, in order.
    let events: AsyncStream<Event>

    init(clientsMax: Int = 100, ioThreads: Int = 0) async throws {
        let unique = String(repeating: "X", count: 6)
        var template = Array("/tmp/wiber-host-\(unique)".utf8CString)
        let made = template.withUnsafeMutableBufferPointer { buffer in
            buffer.baseAddress.map { mkdtemp($0) != nil } ?? false
        }
        try #require(made)
        let bytes = template.dropLast().map { UInt8(bitPattern: $0) }
        folder = String(decoding: bytes, as: UTF8.self)
        disk = TestDisk(root: folder)
        let (events, continuation) = AsyncStream.makeStream(of: Event.self)
        self.events = events
        host = ShardHost(
            core: try Self.core(on: disk),
            disk: disk,
            clientsMax: clientsMax,
            ioThreads: ioThreads,
            callbacks: ShardHost.Callbacks(
                trace: { continuation.yield(.trace("\($0.message)")) },
                fatal: { continuation.yield(.fatal($0)) },
                stopped: { continuation.yield(.stopped) }
            )
        )
        port = try await host.start(client: Self.anyPort, peer: nil).client
    }

    deinit { try? FileManager.default.removeItem(atPath: folder) }

    static let anyPort = ListenAddress(host: "127.0.0.1", port: 0)

    private static func core(on disk: TestDisk) throws -> sending ShardCore {
        let address = NodeAddress(
            name: "n1",
            host: "127.0.0.1",
            port: 0,
            rpcPort: nil,
            httpPort: 0,
            listen: "127.0.0.1"
        )
        let identity = LogIdentity(
            nodeID: NodeID(1),
            nodeName: "n1",
            newStoreID: UniqueID(high: 1, low: 2),
            bootID: .zero
        )
        let (store, recovery) = try LogStore.open(disk, identity: identity)
        return ShardCore(
            configuration: NodeConfiguration(cluster: "c", nodeName: "n1", nodes: [address]),
            store: store,
            recovery: recovery,
            ids: IDDirectory(on: disk, store: store.writer.superblock.storeID),
            indexes: IndexDirectory(on: disk, store: store.writer.superblock.storeID),
            reader: { plan throws(LogError) in try plan.run(on: disk) },
            hashes: .standard,
            random: KeyedRandom(unkeyed: 1),
            time: SystemClock().time
        )
    }

    /// A client that has read its INFO line.
    func client() throws -> RawClient {
        let client = try RawClient(port: port)
        let info = try client.line()
        #expect(info?.hasPrefix("INFO {") == true)
        return client
    }

    /// Yields once for each connection that is open now, when the host has freed its slot.
    func closures() async throws -> AsyncStream<Void> {
        let (closures, continuation) = AsyncStream.makeStream(of: Void.self)
        for sockets in host.io?.threads.map(\.sockets) ?? [host.sockets] {
            try await sockets.loop.submit {
                for handler in sockets.connections.values {
                    handler.channel?.closeFuture.whenComplete { _ in continuation.yield() }
                }
            }.get()
        }
        return closures
    }

    /// Waits for the first event that matches.
    func event(where isWanted: (Event) -> Bool) async -> Event? {
        await events.first(where: isWanted)
    }
}
