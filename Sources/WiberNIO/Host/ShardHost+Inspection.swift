import NIOCore
import WiberBase
public import WiberNode

/// Gives HTTP handlers read access to the shard.
extension ShardHost {
    /// Runs `body` on the shard's event loop, one inspection at a time.
    ///
    /// NIO polls its sockets only when no task is due. Each inspection is therefore followed by an
    /// equally long pause, so that monitoring takes at most half of the loop's time.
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
