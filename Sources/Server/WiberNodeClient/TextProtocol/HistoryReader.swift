package import WiberBase
package import WiberManagementAPI

/// Reads any number of a topic's messages, one `HISTORY` request at a time.
package struct HistoryReader {
    /// Returns up to `limit` messages from a sequence on, or the newest if the sequence is `nil`.
    ///
    /// A page may be shorter than `limit`. It is empty only if there are no such messages.
    package typealias Pages = (_ from: UInt64?, _ limit: Int) throws -> [StoredMessage]

    /// The most messages that the server returns for one request.
    static let pageMax = 1_000

    private let pages: Pages
    private let firstSequence: UInt64
    private let isWanted: (StoredMessage) -> Bool

    /// Reads the messages of `topic` for which `isWanted` is true.
    ///
    /// `betweenPages` is the only place in which the caller may block, as for a write to a pipe.
    package init(
        _ client: TopicClient,
        topic: TopicReport,
        where isWanted: @escaping (StoredMessage) -> Bool,
        betweenPages: @escaping () throws -> Void = {}
    ) {
        self.init(
            firstSequence: topic.firstSequence,
            where: isWanted,
            pages: client.pagesAhead(of: topic.name, betweenPages: betweenPages)
        )
    }

    package init(
        firstSequence: UInt64,
        where isWanted: @escaping (StoredMessage) -> Bool,
        pages: @escaping Pages
    ) {
        self.pages = pages
        self.firstSequence = max(1, firstSequence)
        self.isWanted = isWanted
    }

    /// Passes up to `limit` messages to `body`, oldest first, starting at sequence `from`.
    ///
    /// Messages published after the call are left out, so that reading a busy topic ends.
    ///
    /// - Returns: the sequence of the next message, or `nil` if there is none.
    package func read(
        from: UInt64,
        limit: Int,
        _ body: (StoredMessage) throws -> Void
    ) throws -> UInt64? {
        guard let last = try pages(nil, 1).last?.sequence else { return nil }
        var left = limit
        var next: UInt64?
        try scan(from: from, through: last, expecting: limit) { message in
            guard isWanted(message) else { return true }
            guard left > 0 else {
                next = message.sequence
                return false
            }
            left -= 1
            try body(message)
            return true
        }
        return next
    }

    /// The newest `limit` messages, oldest first, and whether there are older ones.
    package func newest(_ limit: Int) throws -> (messages: [StoredMessage], hasOlder: Bool) {
        let page = try pages(nil, Self.firstPageSize(limit))
        var found = page.filter(isWanted)
        var end = page.first?.sequence ?? firstSequence
        var span = UInt64(Self.pageMax)
        // The protocol only reads forward, so step back in spans that double.
        while found.count <= limit, end > firstSequence {
            let start = end - min(span, end - firstSequence)
            var older = ArraySlice<StoredMessage>()
            try scan(from: start, through: end - 1, expecting: Self.pageMax) { message in
                if isWanted(message) { older.append(message) }
                if older.count - 1 > limit { older.removeFirst() }
                return true
            }
            found = older + found
            end = start
            span = min(span, .max / 2) * 2
        }
        return (Array(found.suffix(limit)), found.count > limit)
    }

    /// The sequence from which all messages have a time of `time` or later.
    package func sequence(since time: Timestamp) throws -> UInt64 {
        // Times rise with sequences, and their text has a fixed width, so it sorts by time.
        let wanted = time.rfc3339
        var high = (try pages(nil, 1).last?.sequence).map { $0 &+ 1 } ?? firstSequence
        var low = firstSequence
        while low < high {
            let middle = low + (high - low) / 2
            if let message = try pages(middle, 1).first, message.time < wanted {
                low = min(max(middle, message.sequence), high - 1) + 1
            } else {
                high = middle
            }
        }
        return low
    }

    /// Requests one extra message, to find out whether more exist.
    private static func firstPageSize(_ limit: Int) -> Int { min(limit, pageMax - 1) + 1 }

    /// Passes all messages in a range to `body` until it returns `false`.
    func scan(
        from: UInt64,
        through last: UInt64,
        expecting count: Int,
        _ body: (StoredMessage) throws -> Bool
    ) throws {
        var next = from
        var size = Self.firstPageSize(count)
        while next <= last {
            let page = try pages(next, size)
            guard let end = page.last?.sequence, end >= next, end < .max else { return }
            for message in page {
                guard message.sequence <= last, try body(message) else { return }
            }
            next = end + 1
            size = Self.pageMax
        }
    }
}
