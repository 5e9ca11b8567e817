public import WiberBase

/// A part of a segment's subject summary: the subjects, sizes and TTLs of consecutive messages.
///
/// A page is framed as a control chunk, which gives it a checksum. Its header has these values:
///
///     field             value
///     kind              state; noOp for the empty page that ends the file
///     group, index      those of the segment's first entry
///     previousChecksum  the checksum of the segment's last entry
///     firstSequence     the first sequence that the page covers
///     baseSequence      the sequence after the last one that it covers
///
/// The control bytes have one row for each message whose body the segment contains:
///
///     size  field
///     1     flags     1 sequence, 2 subject, 4 time to live
///     4     length    of the body
///     8     sequence  absent: the one after the previous row's, or firstSequence
///     4+n   subject   bytes shared with the previous subject u16, further bytes u16, those bytes
///     16    timestamp u64, time to live u64
public struct SummaryPage {
    /// The size of the rows at which a page ends, in bytes.
    static let bytesTarget = 128 << 10

    private static let sequenceFlag: UInt8 = 1
    private static let subjectFlag: UInt8 = 2
    private static let timeToLiveFlag: UInt8 = 4

    /// The first sequence that the page covers.
    let start: Sequence
    private(set) var rows: [UInt8] = []
    /// The sequence after the last one that the page covers.
    private(set) var next: Sequence
    /// The sequence after the last row.
    private var afterRow: Sequence
    private var subject: [UInt8] = []

    init(from start: Sequence) {
        self.start = start
        next = start
        afterRow = start
    }

    /// Covers the sequences before `end`, which have no messages.
    mutating func skip(to end: Sequence) { next = max(next, end) }

    mutating func append(_ message: Message) {
        let (body, isNext) = (message.body, message.sequence == afterRow)
        var flags = isNext ? 0 : Self.sequenceFlag
        if body.subject != nil { flags |= Self.subjectFlag }
        if body.timeToLive != nil { flags |= Self.timeToLiveFlag }
        rows.append(flags)
        rows.appendInteger(UInt32(clamping: message.length))
        if !isNext { rows.appendInteger(message.sequence.rawValue) }
        if let new = body.subject {
            let most = min(new.count, subject.count)
            var shared = 0
            while shared < most, new[shared] == subject[shared] { shared += 1 }
            let rest = UnsafeRawBufferPointer(rebasing: new[shared...])
            rows.appendInteger(UInt16(shared))
            rows.appendInteger(UInt16(rest.count))
            rows.append(contentsOf: rest)
            subject.removeLast(subject.count - shared)
            subject.append(contentsOf: rest)
        }
        if let timeToLive = body.timeToLive {
            rows.appendInteger(message.time.rawValue)
            rows.appendInteger(timeToLive)
        }
        next = message.sequence.next
        afterRow = next
    }

    /// Returns the pages that cover `sequences`, which list the messages of `chunks` in them.
    public static func pages(of chunks: [Chunk], covering sequences: Range<Sequence>) -> [Chunk] {
        var pages: [Chunk] = []
        var page = SummaryPage(from: sequences.lowerBound)
        for chunk in chunks {
            chunk.forEachMessage(from: page.next) { message in
                guard message.sequence < sequences.upperBound else { return false }
                if page.rows.count >= bytesTarget {
                    pages.append(page.framed(ChunkHeader(), kind: .state))
                    page = SummaryPage(from: page.next)
                }
                page.append(message)
                return true
            }
        }
        page.skip(to: sequences.upperBound)
        return pages + [page.framed(ChunkHeader(), kind: .state)]
    }

    /// Returns the page as a control chunk, with the other fields of `header`.
    func framed(_ header: ChunkHeader, kind: ChunkKind) -> Chunk {
        var header = header
        header.kind = kind
        header.firstSequence = start
        header.baseSequence = next
        return Chunk.control(header, bytes: rows)
    }

    /// Calls `visit` with each message of a page that ``ReadPlan/forSummary`` has read.
    ///
    /// A message has only its sequence, length and subject, and with a TTL also its timestamp.
    ///
    /// - Returns: The sequence after the last one that the page covers.
    /// - Throws: ``CodecError`` if a row is invalid.
    public static func forEachMessage(in page: Chunk, _ visit: (Message) -> Void) throws -> Sequence
    {
        try page.bytes.withUnsafeBytes { bytes in
            var reader = ByteReader(bytes, at: ChunkHeader.size)
            var state = SummaryPage(from: page.header.firstSequence)
            while reader.remaining > 0 {
                try state.readRow(&reader, before: page.header.baseSequence, visit)
            }
        }
        return page.header.baseSequence
    }

    private mutating func readRow(
        _ reader: inout ByteReader,
        before end: Sequence,
        _ visit: (Message) -> Void
    ) throws(CodecError) {
        let flags = try reader.integer(UInt8.self)
        var message = Message(
            sequence: next,
            time: .zero,
            lamport: 0,
            length: Int(try reader.integer(UInt32.self)),
            body: MessageBody(payload: UnsafeRawBufferPointer(start: nil, count: 0))
        )
        if flags & Self.sequenceFlag != 0 { message.sequence = try reader.identifier() }
        guard next <= message.sequence, message.sequence < end else {
            throw .invalid(field: "sequence", value: message.sequence.rawValue)
        }
        next = message.sequence.next
        if flags & Self.subjectFlag != 0 {
            let shared = Int(try reader.integer(UInt16.self))
            guard shared <= subject.count else {
                throw .invalid(field: "shared", value: UInt64(shared))
            }
            subject.removeLast(subject.count - shared)
            subject.append(contentsOf: try reader.slice(Int(try reader.integer(UInt16.self))))
        }
        if flags & Self.timeToLiveFlag != 0 {
            message.time = try reader.identifier()
            message.body.timeToLive = try reader.integer()
        }
        subject.withUnsafeBytes { subject in
            if flags & Self.subjectFlag != 0 { message.body.subject = subject }
            visit(message)
        }
    }
}
