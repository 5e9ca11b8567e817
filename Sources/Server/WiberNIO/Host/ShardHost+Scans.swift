import NIOCore
import WiberBase
public import WiberNode
public import WiberShardContext

extension ShardHost {
    /// The time after which a scan leaves the event loop to the clients.
    private static let sliceTime = Instant.Span.milliseconds(4)

    /// Makes a report in slices, each of which is one short inspection.
    ///
    /// Scans run one after the other, so that only one unfinished result takes memory.
    public func scan<Result: Sendable>(
        _ begin: @escaping @Sendable (NodeScans) -> Scan<Result>
    ) async throws -> Result {
        try await loop.flatSubmit {
            let promise = self.loop.makePromise(of: Result.self)
            var scan: Scan<Result>?
            self.inspections.scans.append {
                if scan == nil { scan = begin(NodeScans(self.core)) }
                guard let result = scan?.step() else { return false }
                promise.succeed(result)
                return true
            }
            if self.inspections.scans.count == 1 { self.enqueueInspection(self.runSlice) }
            return promise.futureResult
        }.get()
    }

    private func runSlice() {
        let end = SystemClock.now + Self.sliceTime
        while let step = inspections.scans.first {
            guard isEnding || SystemClock.now < end else { return enqueueInspection(runSlice) }
            if step() { inspections.scans.removeFirst() }
        }
    }
}
