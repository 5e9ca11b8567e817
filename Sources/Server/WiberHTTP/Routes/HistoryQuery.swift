import WiberBase
import WiberManagementAPI
import WiberNodeClient

/// A request for one page of a topic's messages.
struct HistoryQuery: Sendable {
    /// The position of the page in the topic.
    enum Position: Equatable {
        case from(UInt64)
        case since(Timestamp)
        /// The newest messages before a sequence.
        case before(UInt64)
    }

    /// The messages of a page, oldest first, and the sequences that were searched for them.
    struct Page: Equatable {
        var messages: [StoredMessage] = []
        var scannedFrom: UInt64
        var scannedTo: UInt64
    }

    static let limitMax = 200
    /// One page reads at most this many batches, so that a search for a rare subject ends soon.
    private static let batchesMax = 20
    private static let batchMax: UInt64 = 1_000
    /// A page ends early once its payloads have this many bytes.
    private static let bytesMax = 4 << 20

    var position = Position.before(.max)
    var limit = 50
    var subject: SubjectFilter?

    init(_ parameters: [(name: String, value: String)]) throws(APIFailure) {
        var positions: [Position] = []
        for (name, value) in parameters {
            switch (name, UInt64(value)) {
            case ("from", let number?): positions.append(.from(number))
            case ("before", let number?): positions.append(.before(number))
            case ("limit", let number?) where (1...UInt64(Self.limitMax)).contains(number):
                limit = Int(number)
            case ("since", _):
                guard let time = Timestamp(rfc3339: value) else { throw Self.invalid(name) }
                positions.append(.since(time))
            case ("subject", _):
                subject = SubjectFilter(value)
                guard subject != nil else { throw Self.invalid(name) }
            case _: throw Self.invalid(name)
            }
        }
        guard positions.count <= 1 else {
            throw APIFailure(.badArguments, "Use only one of from, before and since.")
        }
        position = positions.first ?? position
    }

    private static func invalid(_ name: String) -> APIFailure {
        APIFailure(
            .badArguments,
            "Invalid parameter '\(name)'. Use from=SEQUENCE, before=SEQUENCE or"
                + " since=TIME (RFC 3339), limit=1 to \(limitMax), and subject=FILTER."
        )
    }

    /// Reads the page from a topic whose oldest message has the sequence `first`.
    func read(first: UInt64, _ pages: @escaping HistoryReader.Pages) throws -> Page {
        let last = try pages(nil, 1).last?.sequence ?? max(1, first) - 1
        switch position {
        case .from(let start): return try forward(from: max(1, start), through: last, pages)
        case .since(let time):
            let reader = HistoryReader(firstSequence: first, where: { _ in true }, pages: pages)
            return try forward(from: try reader.sequence(since: time), through: last, pages)
        case .before(let end):
            return try backward(through: min(max(1, end) - 1, last), first: max(1, first), pages)
        }
    }

    private func forward(
        from start: UInt64,
        through last: UInt64,
        _ pages: HistoryReader.Pages
    ) throws -> Page {
        var page = Page(scannedFrom: start, scannedTo: start - 1)
        var bytes = 0
        for _ in 0..<Self.batchesMax where page.scannedTo < last {
            let size = subject == nil ? limit - page.messages.count : Int(Self.batchMax)
            let batch = try pages(page.scannedTo + 1, size)
            if batch.isEmpty { page.scannedTo = last }
            for message in batch {
                page.scannedTo = message.sequence
                guard subject?.matches(message.subject) ?? true else { continue }
                page.messages.append(message)
                bytes += message.payload.count
                if page.messages.count == limit || bytes >= Self.bytesMax { return page }
            }
        }
        return page
    }

    /// The protocol only reads forward, so this steps back one span at a time.
    private func backward(
        through end: UInt64,
        first: UInt64,
        _ pages: HistoryReader.Pages
    ) throws -> Page {
        var page = Page(scannedFrom: end + 1, scannedTo: end)
        var span = subject == nil ? UInt64(limit) : Self.batchMax
        var bytes = 0
        for _ in 0..<Self.batchesMax where page.scannedFrom > first {
            let count = min(span, page.scannedFrom - first)
            let start = page.scannedFrom - count
            let batch = try pages(start, Int(min(count, Self.batchMax)))
            // The reply was truncated by its size limit, so retry with a shorter span.
            if let reached = batch.last?.sequence, reached + 1 < page.scannedFrom,
                try pages(reached + 1, 1).first.map({ $0.sequence < page.scannedFrom }) == true
            {
                span = max(1, min(count / 2, reached - start + 1))
                continue
            }
            for message in batch.reversed() where message.sequence < page.scannedFrom {
                guard subject?.matches(message.subject) ?? true else { continue }
                page.messages.insert(message, at: 0)
                bytes += message.payload.count
                guard page.messages.count == limit || bytes >= Self.bytesMax else { continue }
                page.scannedFrom = message.sequence
                return page
            }
            page.scannedFrom = start
            // Many messages were deleted here, so take longer steps.
            if subject == nil { span = min(span, .max / 8) * 4 }
        }
        return page
    }
}
