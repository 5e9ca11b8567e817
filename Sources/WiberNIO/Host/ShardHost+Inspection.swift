import NIOCore
import WiberBase
public import WiberNode

/// What HTTP asks about the shard.
extension ShardHost {
    /// Looks at the shard on its loop, one look after the other.
    ///
    /// NIO looks at its sockets only when no task is due. After each look there is a pause as long as it
    /// took, so that whoever asks all the time has half of the loop at most.
    public func inspect<Result: Sendable>(
        _ body: @escaping @Sendable (ShardCore) -> Result
    ) async throws -> Result {
        try await loop.flatSubmit {
            let promise = self.loop.makePromise(of: Result.self)
            let look = { promise.succeed(body(self.core)) }
            if self.isEnding {
                look()
            } else {
                self.looks.append(look)
                if self.looks.count == 1 { self.scheduleLook() }
            }
            return promise.futureResult
        }.get()
    }

    private func scheduleLook() {
        let pause = nextLook.since(SystemClock.now).nanoseconds
        loop.scheduleTask(in: .nanoseconds(Int64(clamping: pause))) {
            guard let look = self.looks.first else { return }
            let start = SystemClock.now
            look()
            self.looks.removeFirst()
            let end = SystemClock.now
            self.nextLook = end + max(Instant.Span(nanoseconds: Self.breath), end.since(start))
            if !self.looks.isEmpty { self.scheduleLook() }
        }
    }
}
