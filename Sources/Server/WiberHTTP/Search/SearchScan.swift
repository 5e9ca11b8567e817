import WiberManagementAPI
import WiberNodeClient
import WiberOperations

/// Reads one page of a search.
///
/// Each step either shortens the cursor's range or shortens its span, so a search always ends.
struct SearchScan {
    /// A message that matches, without its payload.
    struct Match: Equatable, Sendable {
        let sequence: UInt64
        let time, subject: String
        let size: Int
        let excerpt: TextMatcher.Excerpt
    }

    /// The matches of one request, in the order of the search.
    struct Page: Sendable {
        var matches: [Match] = []
        /// The number of messages that were searched.
        var messages = 0
        /// The sequences that were searched, which may be none.
        var scanned: Range<UInt64> = 0..<0
        var rest: SearchCursor
    }

    /// The most messages in a reply to `HISTORY`.
    private static let batchMax = 1_000
    /// A backward step grows only if it has fewer bytes, so that the next one fits into a reply.
    private static let smallBatchBytes = 2 << 20

    private let query: SearchQuery
    private let pages: HistoryReader.Pages
    private var page: Page

    /// Searches a topic whose oldest message is `first`, for one step and then while `hasTime`.
    static func page(
        of query: SearchQuery,
        first: UInt64,
        _ pages: @escaping HistoryReader.Pages,
        while hasTime: () -> Bool
    ) throws -> Page {
        var start = try query.cursor ?? range(of: query, first: first, pages)
        // Retention may have deleted messages since the last page.
        start.low = max(start.low, first)
        var scan = SearchScan(query: query, pages: pages, page: Page(rest: start))
        while scan.page.rest.count > 0 {
            if query.isNewestFirst { try scan.stepBack() } else { try scan.stepForward() }
            guard scan.page.matches.count < query.limit, hasTime() else { break }
        }
        let done = start.count - scan.page.rest.count
        let lowest = query.isNewestFirst ? start.high + 1 - done : start.low
        scan.page.scanned = lowest..<lowest + done
        return scan.page
    }

    /// The range ends at the message that is newest now, so that a search of a busy topic ends.
    private static func range(
        of query: SearchQuery,
        first: UInt64,
        _ pages: @escaping HistoryReader.Pages
    ) throws -> SearchCursor {
        let reader = HistoryReader(firstSequence: first, where: { _ in true }, pages: pages)
        var range = SearchCursor(
            low: max(1, query.from),
            high: min(query.to, try pages(nil, 1).last?.sequence ?? 0)
        )
        if let time = query.since { range.low = max(range.low, try reader.sequence(since: time)) }
        if let time = query.until {
            range.high = min(range.high, try reader.sequence(since: time) - 1)
        }
        return range
    }

    private mutating func stepForward() throws {
        let high = page.rest.high
        let batch = try pages(page.rest.low, Int(min(page.rest.count, UInt64(Self.batchMax))))
        for message in batch where message.sequence <= high {
            page.rest.low = message.sequence + 1
            guard examine(message, payload: message.payload) else { return }
        }
        if batch.last?.sequence ?? high >= high { page.rest.low = high + 1 }
    }

    /// The protocol only reads forward, so this reads the last span of the range in one reply.
    private mutating func stepBack() throws {
        let (high, count) = (page.rest.high, min(page.rest.span, page.rest.count))
        let start = high - count + 1
        let batch = try pages(start, Int(min(count, UInt64(Self.batchMax))))
        if let reached = batch.last?.sequence, reached < high,
            let next = try pages(reached + 1, 1).first, next.sequence <= high
        {
            // The span has more messages than a reply.
            page.rest.span = max(1, min(count / 2, reached - start + 1))
            return
        }
        let inside = batch.prefix { $0.sequence <= high }
        var bytes = 0
        for message in inside.reversed() {
            let payload = message.payload
            bytes += payload.count
            page.rest.high = message.sequence - 1
            guard examine(message, payload: payload) else { return }
        }
        page.rest.high = start - 1
        if inside.count <= Self.batchMax / 2, bytes < Self.smallBatchBytes {
            page.rest.span = min(count * (inside.isEmpty ? 8 : 2), SearchQuery.sequenceMax)
        }
    }

    /// Adds a message to the page if it matches, and returns whether the page can take more.
    private mutating func examine(_ message: StoredMessage, payload: [UInt8]) -> Bool {
        page.messages += 1
        guard query.subject?.matches(message.subject) ?? true,
            let excerpt = query.matcher.excerpt(of: message, payload: payload)
        else { return true }
        page.matches.append(
            Match(
                sequence: message.sequence,
                time: message.time,
                subject: message.subject,
                size: payload.count,
                excerpt: excerpt
            )
        )
        return page.matches.count < query.limit
    }
}
