public import WiberBase

/// An operator's request to keep some findings out of the doctor's list and the alerts for a time.
public struct Silence: Equatable, Sendable {
    /// The findings that a silence covers; an empty field matches any value.
    public struct Scope: Equatable, Sendable {
        /// The kind of the findings, such as `node_down`.
        public var kind: ByteString
        /// The name of an account.
        public var account: ByteString = ""
        /// The name of a topic, without its account.
        public var topic: ByteString = ""
        /// The name of a consumer.
        public var consumer: ByteString = ""
        /// The name of a node.
        public var node: ByteString = ""

        /// Creates the scope of all findings of one kind.
        public init(kind: ByteString) { self.kind = kind }
    }

    /// The maximum length of each text, in bytes.
    public static let textLengthMax = 512

    /// The findings.
    public var scope: Scope
    /// The time of the request.
    public var created: Timestamp
    /// The end; a silence that ends at its creation only removes the one with the same scope.
    public var until: Timestamp
    /// The operator's explanation.
    public var reason: ByteString = ""

    /// Creates a silence without a reason.
    public init(_ scope: Scope, created: Timestamp, until: Timestamp) {
        (self.scope, self.created, self.until) = (scope, created, until)
    }
}

/// A fact about operators and their backups that every node needs
/// (docs/design/monitoring.md#the-doctor).
///
///     note     fields
///     silence  1, the five strings of the scope, the reason, created u64, until u64
///     backup   2, the account as a string, which is empty for all accounts, time u64
///     hold     3, the account in the same way, the hold's ID u64, the change u8
public enum DoctorNote: Equatable, Sendable {
    /// Adds, replaces or ends a silence.
    case silence(Silence)
    /// Records a complete backup of one account, or with `nil` of all.
    case backup(AccountName?, at: Timestamp)
    /// Begins, renews or ends the hold of a backup in progress.
    case hold(BackupHolds.Hold, BackupHolds.Change)

    func encode(after tag: UInt8? = nil, into bytes: inout [UInt8]) {
        if let tag { bytes.append(tag) }
        switch self {
        case .silence(let silence):
            bytes.append(1)
            let scope = silence.scope
            for text in [scope.kind, scope.account, scope.topic, scope.consumer, scope.node] {
                bytes.appendString(text)
            }
            bytes.appendString(silence.reason)
            bytes.appendInteger(silence.created.rawValue)
            bytes.appendInteger(silence.until.rawValue)
        case .backup(let account, let time):
            bytes.append(2)
            bytes.appendString(account?.description ?? "")
            bytes.appendInteger(time.rawValue)
        case .hold(let hold, let change):
            bytes.append(3)
            bytes.appendString(hold.account?.description ?? "")
            bytes.appendInteger(hold.id)
            bytes.append(change.rawValue)
        }
    }

    static func decode(_ reader: inout ByteReader) throws(CodecError) -> DoctorNote {
        let tag = try reader.integer(UInt8.self)
        guard (1...3).contains(tag) else { throw .invalid(field: "note", value: UInt64(tag)) }
        var texts: [ByteString] = []
        for _ in 0..<(tag == 1 ? 6 : 1) {
            texts.append(try reader.byteString(limit: Silence.textLengthMax))
        }
        guard tag == 1 else {
            let account = AccountName(texts[0])
            guard account != nil || texts[0].isEmpty else {
                throw .invalid(field: "account", value: UInt64(texts[0].utf8.count))
            }
            guard tag == 3 else { return .backup(account, at: try reader.identifier()) }
            let hold = BackupHolds.Hold(id: try reader.integer(), account: account)
            let number = try reader.integer(UInt8.self)
            guard let change = BackupHolds.Change(rawValue: number) else {
                throw .invalid(field: "change of a hold", value: UInt64(number))
            }
            return .hold(hold, change)
        }
        var scope = Silence.Scope(kind: texts[0])
        (scope.account, scope.topic) = (texts[1], texts[2])
        (scope.consumer, scope.node) = (texts[3], texts[4])
        var silence = Silence(
            scope,
            created: try reader.identifier(),
            until: try reader.identifier()
        )
        silence.reason = texts[5]
        return .silence(silence)
    }
}

/// The silences of a cluster, and the times of its last complete backups.
public struct DoctorNotes: Equatable, Sendable {
    private static let silencesMax = 256
    private static let backupsMax = 1 << 16

    /// The silences, oldest first; each new one removes those that have ended.
    public private(set) var silences: [Silence] = []
    /// The holds of the backups in progress.
    public internal(set) var backupHolds = BackupHolds()
    private var backups: [AccountName: Timestamp] = [:]
    private var fullBackup: Timestamp?

    /// Creates empty notes.
    public init() {}

    /// Returns the time of the last complete backup that included an account, if there was one.
    public func lastBackup(of account: AccountName) -> Timestamp? {
        [backups[account], fullBackup].compactMap(\.self).max()
    }

    /// The notes that recreate this state, if they are stored in order.
    public var all: [DoctorNote] {
        silences.map { .silence($0) } + (fullBackup.map { [.backup(nil, at: $0)] } ?? [])
            + backups.sorted { $0.key < $1.key }.map { .backup($0.key, at: $0.value) }
            + backupHolds.all.map { .hold($0, .begin) }
    }

    /// Explains why a note would not be stored, or returns `nil` if it would.
    func refusal(of note: DoctorNote) -> String? {
        switch note {
        case .silence(let new):
            let others = silences.count { $0.scope != new.scope && $0.until > new.created }
            if new.until > new.created {
                return others < Self.silencesMax
                    ? nil : "The cluster has \(Self.silencesMax) silences. End one first."
            }
            return silences.contains { $0.scope == new.scope }
                ? nil : "There is no such silence. `wiber doctor` lists them."
        case .backup(let account, _):
            guard let account, backups[account] == nil, backups.count >= Self.backupsMax else {
                return nil
            }
            return "Too many accounts have backups of their own. Back up all accounts at once."
        case .hold(let hold, let change): return backupHolds.refusal(of: change, to: hold)
        }
    }

    mutating func store(_ note: DoctorNote) {
        guard refusal(of: note) == nil else { return }
        switch note {
        case .silence(let new):
            silences.removeAll { $0.scope == new.scope || $0.until <= new.created }
            if new.until > new.created { silences.append(new) }
        case .backup(let account?, let time): backups[account] = time
        case .backup(nil, let time): (fullBackup, backups) = (time, [:])
        case .hold(let hold, let change): backupHolds.apply(change, to: hold)
        }
    }
}
