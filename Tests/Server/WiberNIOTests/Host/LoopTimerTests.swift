import NIOCore
import NIOPosix
import Testing
import WiberBase

@testable import WiberNIO

@Suite("The timer of a shard")
struct LoopTimerTests {
    @Test func `an action that is replaced when it is already due does not run`() async throws {
        let (loop, timer) = (MultiThreadedEventLoopGroup.singleton.next(), LoopTimer())
        let first = loop.makePromise(of: String.self)
        loop.execute {
            // NIO takes both tasks in one batch, and runs the one with the earlier deadline first.
            timer.set(.zero, after: .zero, on: loop) { first.succeed("old") }
            loop.scheduleTask(deadline: .distantPast) {
                timer.set(.zero, after: .zero, on: loop) { first.succeed("new") }
            }
        }
        #expect(try await first.futureResult.get() == "new")
    }
}
