package import WiberAppProtocol
import WiberBase

/// The entries of a request for one message or for up to ten, and their results.
package struct Batch: Sendable {
    package typealias Outcome = Result<Record, Problem>

    private static let entriesMax = 10
    static let tooManyEntries = Problem(
        .tooManyEntriesInBatchRequest,
        "A batch has at most \(entriesMax) entries. Split it into several requests."
    )

    /// The parameters for each message.
    package let entries: [Record]
    /// Whether the operation is for one message, whose failure is that of the request.
    package let isSingle: Bool

    /// Reads the entries of a request.
    ///
    /// - Throws: An error of SQS if their number or their IDs are invalid.
    package init(_ request: Request) throws(Problem) {
        isSingle = !request.operation.isBatch
        entries =
            isSingle
            ? [request.parameters] : request.parameters.list("Entries").compactMap { $0.record }
        guard !isSingle else { return }
        guard !entries.isEmpty else {
            throw Problem(.emptyBatchRequest, "A batch needs at least one entry.")
        }
        guard entries.count <= Self.entriesMax else { throw Self.tooManyEntries }
        let ids = entries.map { $0.bytes("Id") ?? [] }
        for (index, id) in ids.enumerated() {
            guard (1...80).contains(id.count), id.allSatisfy({ $0.isNameCharacter }) else {
                let text = "Invalid Id '\(id[...].shown)': use 1 to 80 letters, digits, - or _."
                throw Problem(.invalidBatchEntryID, text)
            }
            guard !ids[..<index].contains(id) else {
                let text = "Two entries have the Id '\(id[...].shown)'. Give each its own."
                throw Problem(.batchEntryIDsNotDistinct, text)
            }
        }
    }

    /// Returns the result of the request from those of its entries.
    ///
    /// - Throws: The failure of the only message. Also a failure that is not about one entry, if
    ///   no entry has succeeded, because SDKs repeat only whole requests.
    package func result(_ outcomes: [Outcome]) throws(Problem) -> Record {
        guard !isSingle else { return try outcomes[0].get() }
        var successes: [Datum] = []
        var failures: [Datum] = []
        var general: Problem?
        successes.reserveCapacity(entries.count)
        for (entry, outcome) in zip(entries, outcomes) {
            switch outcome {
            case .success(var result):
                result.add(ResultName.id, entry["Id"])
                successes.append(.record(result))
            case .failure(let problem):
                let fault = Fault(problem)
                if fault.status != 400 || fault == .queueDoesNotExist { general = problem }
                failures.append(
                    .record([
                        "Id": entry["Id"], "SenderFault": .flag(fault.isSenderFault),
                        "Code": .text(fault.code), "Message": .text(problem.detail),
                    ])
                )
            }
        }
        if successes.isEmpty, let general { throw general }
        return [ResultName.successful: .list(successes), ResultName.failed: .list(failures)]
    }
}
