import Dispatch
import Foundation
import Glibc
import NIOCore
import NIOPosix
import Testing
import WiberLog
import WiberNode
import WiberShardContext

@testable import WiberNIO

@Suite("Hung and lost storage, and a stuck event loop", .timeLimit(.minutes(2)))
final class WatchdogTests: Sendable {
    private let root = NSTemporaryDirectory() + "/wiber-watchdog-\(UUID().uuidString)"
    private let disk: PosixDisk

    init() throws {
        try #require(mkdir(root, 0o700) == 0)
        disk = PosixDisk(root: root)
    }

    deinit { try? FileManager.default.removeItem(atPath: root) }

    @Test func `many slow calls in a row are not a hung call`() {
        for _ in 0..<10 {
            disk.calls.track(DiskCalls.sync, "a") {
                for _ in 0..<6 { disk.calls.tick() }
                #expect(disk.calls.call(lasting: Watchdog.hungTicks) == nil)
            }
        }
    }

    @Test func `a hung read is reported, and so is its end`() async {
        let watchdog = Watchdog(
            disk: disk,
            loops: [MultiThreadedEventLoopGroup.singleton.any()],
            interval: .milliseconds(5)
        )
        let (events, sink) = AsyncStream.makeStream(of: ShardEvent.self)
        let release = DispatchSemaphore(value: 0)
        Thread.detachNewThread { self.disk.calls.track("read", "a") { release.wait() } }
        watchdog.start(.init(event: { sink.yield($0) }, trace: { _ in }, failure: { _ in }))
        defer { watchdog.stop() }
        var isReleased = false
        for await event in events {
            if case .diskFull(.hung, _) = event, !isReleased {
                #expect(watchdog.storageProblem?.contains("not responding") == true)
                isReleased = true
                release.signal()
            }
            if case .diskResponds = event, isReleased { return }
        }
        Issue.record("The watchdog did not report the read.")
    }

    @Test func `checks fail instead of waiting for a stuck event loop`() async throws {
        let test = try await TestHost()
        let release = DispatchSemaphore(value: 0)
        test.host.loop.execute { release.wait() }
        let problem = await Health(of: test.host).problem(.healthy)
        #expect(problem?.contains("event loop") == true)
        release.signal()
        await test.host.close()
    }

    @Test func `one stuck loop among several is noticed, and so is its recovery`() async throws {
        let group = MultiThreadedEventLoopGroup(numberOfThreads: 2)
        let loops = Array(group.makeIterator())
        let watchdog = Watchdog(disk: nil, loops: loops, interval: .milliseconds(5))
        let (lines, sink) = AsyncStream.makeStream(of: String.self)
        let release = DispatchSemaphore(value: 0)
        loops[1].execute { release.wait() }
        watchdog.start(
            .init(event: { _ in }, trace: { sink.yield("\($0.message)") }, failure: { _ in })
        )
        #expect(await lines.first { _ in true } == "event loop stuck")
        #expect(watchdog.loopDelay >= Watchdog.hungTicks)
        watchdog.stop()
        release.signal()
        for loop in loops { try await loop.submit {}.get() }
        #expect(watchdog.loopDelay == 0)
        try await group.shutdownGracefully()
    }

    @Test func `a file that another process deletes or replaces is a fault`() throws {
        for path in ["a", "b", "c", "d"] { try disk.create(path) }
        try disk.remove("a")
        #expect(disk.fault(in: ["a", "b", "c", "d"]) == nil)
        try #require(rename(root + "/c", root + "/b") == 0)
        #expect(disk.fault(in: ["b"])?.path == "b")
        #expect(disk.fault(in: ["c"])?.path == "c")
    }

    @Test func `a sync of a deleted WAL file fails`() throws {
        try disk.makeDirectory("wal")
        try disk.create("wal/1")
        try #require(unlink(root + "/wal/1") == 0)
        try disk.write("wal/1", at: 0, [1])
        #expect(throws: DiskError.self) { try self.disk.sync("wal/1") }
    }
}
