import NIOCore
import WiberBase
public import WiberNode
public import WiberShardContext

extension ShardHost {
    /// The time after which a scan leaves the event loop to the clients.
    private static let sliceTime = Instant.Span.milliseconds(4)

    /// Makes a report in slices, each of which is one short inspection.
    ///
    /// A party's scans run one after the other, so that it has only one unfinished result.
    public func scan<Result: Sendable>(
        _ begin: @escaping @Sendable (NodeScans) -> Scan<Result>
    ) async throws -> Result {
        let party = Party.current
        return try await loop.flatSubmit {
            let promise = self.loop.makePromise(of: Result.self)
            var scan: Scan<Result>?
            self.inspections.scans[party, default: []].append {
                if scan == nil { scan = begin(NodeScans(self.core)) }
                guard let result = scan?.step() else { return false }
                promise.succeed(result)
                return true
            }
            if self.inspections.scans[party]?.count == 1 { self.enqueueSlice(for: party) }
            return promise.futureResult
        }.get()
    }

    private func enqueueSlice(for party: Party) {
        enqueueInspection(for: party) { self.runSlice(for: party) }
    }

    private func runSlice(for party: Party) {
        let end = SystemClock.now + Self.sliceTime
        while let step = inspections.scans[party]?.first {
            guard isEnding || SystemClock.now < end else { return enqueueSlice(for: party) }
            if step() { inspections.scans[party]?.removeFirst() }
        }
        inspections.scans[party] = nil
    }
}
