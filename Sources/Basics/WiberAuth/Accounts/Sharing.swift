public import WiberBase
import WiberSubject

/// The direction in which an export carries messages.
public enum SharingKind: String, Sendable {
    /// The exporter's messages reach the importer. The word does not refer to JetStream.
    case stream
    /// The importer's requests reach the exporter, and the replies return.
    case service
}

/// Subjects that an account offers to others.
public struct Export: Equatable, Sendable {
    /// The direction of the messages.
    public var kind: SharingKind
    /// The pattern of the subjects.
    public var subject: ByteString
    /// The accounts that may import without an activation; `nil` for all.
    public var importers: Set<AccountName>?
    /// The token, counted from 1, that must be the importer's name; `nil` for no such rule.
    public var accountTokenPosition: Int?
    /// Whether a service may send several replies to one request (`stream` or `chunked`).
    public var allowsSeveralReplies = false
    /// The time after a request in which its replies are passed on (`response_threshold`).
    public var replyLifetime = Instant.Span.seconds(120)

    /// Creates a public export.
    public init(_ kind: SharingKind, _ subject: ByteString) {
        self.kind = kind
        self.subject = subject
    }

    /// Whether the export covers all subjects of an import, and is open to its account.
    func permits(_ wanted: Import, by importer: AccountName) -> Bool {
        let pattern = wanted.subject.utf8
        guard kind == wanted.kind, subject.utf8.withUnsafeBytes(Subject.isValid),
            subject.utf8.withUnsafeBytes({ own in
                pattern.withUnsafeBytes { Subject.covers(own, $0) }
            }),
            wanted.isActivated || importers?.contains(importer) != false
        else { return false }
        guard let position = accountTokenPosition else { return true }
        let tokens = pattern.split(separator: UInt8(ascii: "."))
        return position >= 1 && position <= tokens.count
            && tokens[position - 1].elementsEqual(importer.utf8)
    }
}

/// Subjects that an account takes from another one.
public struct Import: Equatable, Sendable {
    /// The direction of the messages.
    public var kind: SharingKind
    /// The exporter.
    public var account: AccountName
    /// The pattern of the subjects in the exporter.
    public var subject: ByteString
    /// The same subjects in the importer; `nil` if they do not change.
    ///
    /// Each `*` stands for the next `*` of ``subject``. `$n` and `{{wildcard(n)}}` stand for the nth.
    public var localSubject: ByteString?
    /// Whether a service learns the details of the requesting client.
    public var sharesClient = false
    /// Whether the exporter has signed a valid activation for this importer and these subjects.
    public var isActivated = false

    /// Creates an import.
    public init(
        _ kind: SharingKind,
        _ subject: ByteString,
        from account: AccountName,
        as localSubject: ByteString? = nil
    ) {
        self.kind = kind
        self.account = account
        self.subject = subject
        self.localSubject = localSubject
    }
}
