public import WiberBase

/// A request to `DIRECT.GET`, which reads messages without a consumer.
public struct DirectGetRequest: Equatable, Sendable {
    /// A place in a stream.
    public enum Position: Equatable, Sendable {
        /// The message with this sequence.
        case sequence(Sequence)
        /// The first message at or after this time.
        case time(Timestamp)
    }

    /// The messages that a request asks for.
    public enum Selection: Equatable, Sendable {
        /// The message with this sequence.
        case at(Sequence)
        /// The newest message that matches.
        case last(SubjectPattern)
        /// The oldest messages from a position on that match; all of them without a pattern.
        case next(SubjectPattern?, from: Position)
        /// The newest message of each matching subject, unless it precedes `from`.
        ///
        /// A sequence in `upTo` includes its message, and a time excludes it.
        case lastOfEach([SubjectPattern], from: Sequence, upTo: Position?)
    }

    /// The maximum number of subjects that ``Selection/lastOfEach(_:from:upTo:)`` may match.
    public static let subjectsMax = 1_024
    /// The default of `max_bytes`.
    private static let defaultBytesMax: UInt64 = 64 << 20

    /// The messages to send.
    public let selection: Selection
    /// The maximum number of messages in a batch; `nil` if the reply is a single message.
    public private(set) var batch: UInt64?
    /// The size of subjects, headers and payloads at which a batch ends, in bytes.
    public private(set) var bytesMax = defaultBytesMax
    /// Whether messages are sent as bare payloads.
    public private(set) var omitsHeaders = false

    /// Reads a request, where `subject` has the tokens that follow the stream's name.
    public init(
        subject: UnsafeRawBufferPointer,
        payload: UnsafeRawBufferPointer
    ) throws(DirectGetStatus) {
        guard !payload.isEmpty else {
            guard !subject.isEmpty else { throw .emptyRequest }
            selection = .last(SubjectPattern(bytes: Array(subject)))
            return
        }
        var fields: Fields
        do { fields = try Fields.table.decode(Array(payload)) } catch { throw .malformedRequest }
        if !subject.isEmpty {
            guard fields.lastSubject.isEmpty else { throw .badRequest }
            fields.lastSubject = ByteString(bytes: subject)
        }
        selection = try fields.selection()
        if fields.batch != 0 { batch = UInt64(clamping: fields.batch) }
        if fields.bytesMax > 0 { bytesMax = UInt64(fields.bytesMax) }
        if fields.lastSubjects.isEmpty {
            omitsHeaders = fields.omitsHeaders
        } else if fields.batch <= 0 {
            batch = .max
        }
    }

    private struct Fields: Equatable, Sendable {
        var sequence: UInt64 = 0
        var lastSubject: ByteString = ""
        var nextSubject: ByteString = ""
        var startTime: Timestamp?
        var batch: Int64 = 0
        var bytesMax: Int64 = 0
        var lastSubjects: [ByteString] = []
        var lastSequence: UInt64 = 0
        var endTime: Timestamp?
        var omitsHeaders = false

        static let table = FieldTable(
            Self(),
            [
                Field("seq", \.sequence, .unsigned), Field("last_by_subj", \.lastSubject, .text),
                Field("next_by_subj", \.nextSubject, .text),
                Field("start_time", \.startTime, .optional(.time)),
                Field("batch", \.batch, .signed), Field("max_bytes", \.bytesMax, .signed),
                Field("multi_last", \.lastSubjects, .list(.text)),
                Field("up_to_seq", \.lastSequence, .unsigned),
                Field("up_to_time", \.endTime, .optional(.time)),
                Field("no_hdr", \.omitsHeaders, .flag),
            ]
        )

        func selection() throws(DirectGetStatus) -> Selection {
            let hasStart = sequence > 0 || startTime != nil
            let ways = [lastSubject.isEmpty, nextSubject.isEmpty, lastSubjects.isEmpty].count {
                !$0
            }
            guard hasStart || ways > 0 else { throw .emptyRequest }
            guard ways <= 1, sequence == 0 || startTime == nil, lastSequence == 0 || endTime == nil
            else { throw .badRequest }
            guard lastSubject.isEmpty else {
                guard !hasStart, batch <= 0 else { throw .badRequest }
                return .last(SubjectPattern(lastSubject))
            }
            let start = Sequence(sequence)
            guard lastSubjects.isEmpty else {
                guard lastSubjects.count <= subjectsMax else { throw .tooManyResults }
                let end: Position? =
                    lastSequence > 0 ? .sequence(Sequence(lastSequence)) : endTime.map { .time($0) }
                return .lastOfEach(lastSubjects.map { SubjectPattern($0) }, from: start, upTo: end)
            }
            guard ways > 0 || startTime != nil || batch != 0 else { return .at(start) }
            let pattern = ways == 0 || nextSubject == ">" ? nil : SubjectPattern(nextSubject)
            return .next(pattern, from: startTime.map { .time($0) } ?? .sequence(start))
        }
    }
}
