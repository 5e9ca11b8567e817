import WiberBase
import WiberShardContext

/// The progress reports and the unlogged results of a queue, on its leader
/// (docs/design/jobs.md#results).
///
/// All queues of a node share one budget for each of the two.
final class JobNotes {
    /// The budgets of a node, in bytes.
    struct Budgets {
        var reports: SharedBudget
        var results: SharedBudget

        init(_ tenancy: Tenancy) {
            reports = SharedBudget(limit: 32 << 20, tenancy)
            results = SharedBudget(limit: 256 << 20, tenancy)
        }
    }

    /// A worker's result, with the number of its job's releases.
    struct Result {
        /// `nil` if the result is dropped, as when the budget had no space.
        let value: [UInt8]?
        let releases: UInt64
    }

    /// The memory for an entry besides its JSON, in bytes.
    private static let overhead = 128

    private let context: DeliveryContext
    private let account: AccountName
    private var reports: [Sequence: (delivery: UInt64, value: [UInt8])] = [:]
    private var results: [Sequence: Result] = [:]

    init(_ context: DeliveryContext, _ account: AccountName) {
        self.context = context
        self.account = account
    }

    deinit {
        for sequence in Array(reports.keys) { forgetReport(on: sequence) }
        for sequence in Array(results.keys) { forgetResult(of: sequence) }
    }

    // MARK: Progress

    /// Returns the last report on a job, unless it is from another delivery.
    func report(on sequence: Sequence, delivery: UInt64) -> [UInt8]? {
        reports[sequence].flatMap { $0.delivery == delivery ? $0.value : nil }
    }

    /// Replaces the report on a job, which then has none if the budget is used up.
    func keep(report value: [UInt8], on sequence: Sequence, delivery: UInt64) {
        forgetReport(on: sequence)
        let size = Self.overhead + value.count
        guard context.jobNotes.reports.admits(size, in: account) else { return }
        context.jobNotes.reports.charge(size, to: account)
        reports[sequence] = (delivery, value)
    }

    func forgetReport(on sequence: Sequence) {
        guard !reports.isEmpty, let old = reports.removeValue(forKey: sequence) else { return }
        context.jobNotes.reports.charge(-Self.overhead - old.value.count, to: account)
    }

    /// Forgets the reports on the jobs that an applied chunk removes, whatever their states were.
    ///
    /// `first` is the topic's first sequence before the chunk.
    func forgetReports(removedBy chunk: Chunk, first: Sequence) {
        guard !reports.isEmpty else { return }
        forgetReports(in: first..<max(first, chunk.header.firstSequence))
        for removal in chunk.removals { forgetReports(in: removal.first..<removal.end) }
    }

    private func forgetReports(in range: Range<Sequence>) {
        let numbers = range.lowerBound.rawValue..<range.upperBound.rawValue
        let sequences =
            numbers.upperBound - numbers.lowerBound <= reports.count
            ? numbers.map { Sequence($0) } : Array(reports.keys)
        context.shard.work.charge(steps: sequences.count)
        for sequence in sequences where range.contains(sequence) { forgetReport(on: sequence) }
    }

    // MARK: Results

    func result(of sequence: Sequence) -> Result? { results.isEmpty ? nil : results[sequence] }

    /// Keeps a result until the end of its job is logged.
    func keep(result value: [UInt8]?, of sequence: Sequence, releases: UInt64) {
        forgetResult(of: sequence)
        let size = value?.count ?? 0
        let fits = context.jobNotes.results.admits(size, in: account)
        if fits { context.jobNotes.results.charge(size, to: account) }
        results[sequence] = Result(value: fits ? value : nil, releases: releases)
    }

    func forgetResult(of sequence: Sequence) {
        guard !results.isEmpty, let old = results.removeValue(forKey: sequence) else { return }
        context.jobNotes.results.charge(-(old.value?.count ?? 0), to: account)
    }
}
