import WiberBase
import WiberJetStream
import WiberTopic

/// One page of the subjects that match the filter of `STREAM.INFO`, which a scan fills.
struct SubjectListing {
    /// The number of subjects up to which every page counts all of them.
    ///
    /// Beyond it, the scan ends soon after the page, so that a page's cost does not grow with the
    /// topic.
    static let countedMax = 250_000

    let offset: Int
    /// The subjects from the offset on, in order, with their numbers of messages.
    private(set) var page: [(subject: [UInt8], count: Int)] = []
    /// The number of subjects so far, including those before the page.
    private(set) var total: Int
    /// A lower bound on the size of the page in JSON, in bytes.
    private var pageBytes = 0
    private var last: [UInt8]?

    /// Creates an empty page for a scan that starts after `skipped` subjects.
    init(offset: Int, skipped: Int = 0) {
        self.offset = offset
        total = skipped
    }

    /// Whether the scan may end, because the total shows that there is another page.
    var hasEnough: Bool { total > Self.countedMax && total - page.count > offset }

    var byteCount: Int { 64 * page.count }

    mutating func add(_ messages: SubjectMessages) {
        guard case let count = messages.count, count > 0 else { return }
        if last != messages.subject {
            if total >= offset, page.count < StreamInfo.subjectsPerPage,
                pageBytes < StreamInfo.pageBytesMax
            {
                page.append((messages.subject, 0))
                pageBytes += messages.subject.count + 5
            }
            last = messages.subject
            total += 1
        }
        if page.last?.subject == last { page[page.count - 1].count += count }
    }
}

/// The first subjects of recent pages of long listings, from which the next pages are found.
struct SubjectBookmarks {
    struct Key: Equatable {
        let group: GroupID
        let filter: [UInt8]
    }

    private struct Bookmark {
        let key: Key
        let offset: Int
        let subject: [UInt8]
        let expiry: Instant
    }

    private static let countMax = 256
    /// The length of the longest subject that a client can publish to, in bytes.
    private static let filterLengthMax = 4_096
    private static let lifetime = Instant.Span.seconds(60)

    private var bookmarks: [Bookmark] = []

    /// Returns the start of the page before the one at `offset`, if that was listed recently.
    func start(for offset: Int, _ key: Key, now: Instant) -> (offset: Int, subject: [UInt8])? {
        guard offset > SubjectListing.countedMax else { return nil }
        let offsets = offset - StreamInfo.subjectsPerPage..<offset
        let found = bookmarks.last {
            offsets.contains($0.offset) && $0.key == key && now < $0.expiry
        }
        return found.map { ($0.offset, $0.subject) }
    }

    mutating func note(_ listing: SubjectListing, _ key: Key, now: Instant) {
        guard listing.total > SubjectListing.countedMax, let first = listing.page.first?.subject,
            key.filter.count <= Self.filterLengthMax
        else { return }
        if bookmarks.count == Self.countMax { bookmarks.removeFirst() }
        let expiry = now + Self.lifetime
        bookmarks.append(Bookmark(key: key, offset: listing.offset, subject: first, expiry: expiry))
    }
}
