import Dispatch
import Foundation
import Testing
import WiberBase
import WiberNIO

@testable import WiberHTTP

@Suite("The threads of the management port")
struct PartyThreadsTests {
    /// Occupies the thread as a costly handler does, and returns whether it was released.
    private static func block(on gate: DispatchSemaphore) -> Bool {
        defer { gate.signal() }
        return gate.wait(timeout: .now() + 120) == .success
    }

    @Test func `handlers that never yield hold up only their own party`() async throws {
        let threads = PartyThreads()
        let gate = DispatchSemaphore(value: 0)
        let (starts, start) = AsyncStream<Void>.makeStream()
        try await withThrowingTaskGroup(of: Bool.self) { group in
            for _ in 0..<4 * ProcessInfo.processInfo.activeProcessorCount {
                group.addTask {
                    try await threads.run(for: .account(.system)) {
                        start.yield()
                        return Self.block(on: gate)
                    }
                }
            }
            for await _ in starts { break }
            try await threads.run(for: .account(.global)) {
                #expect(Party.current == .account(.global))
                gate.signal()
            }
            for try await isReleased in group { #expect(isReleased) }
        }
    }
}
