import CWiber
import Synchronization
import WiberBase
import WiberHTTP
import WiberJSON
import WiberShardContext

/// Writes administrative actions and logins to `audit.log` as JSON lines, and never blocks.
final class AuditLog: Sendable {
    /// Longer values are truncated, in bytes.
    private static let valueLengthMax = 600

    private let file: OpenLogFile
    private let output: LogOutput
    private let quota = Mutex(AuditQuota())

    /// Opens the file, and creates `directory` if necessary.
    init(directory: String) throws(LogFileError) {
        let file = try OpenLogFile(path: directory + "/audit.log", directory: directory)
        self.file = file
        output = LogOutput(
            label: "log to audit.log",
            notice: { Self.line(.notice(user: "", "dropped \($0)")) },
            write: { file.write($0) }
        )
    }

    func write(_ record: AuditRecord) {
        quota.withLock { quota in
            for record in quota.admit(record, at: .now) { output.add(Self.line(record)) }
        }
    }

    /// Reopens the file asynchronously, and passes any error to `failed`.
    func reopen(failed: @escaping @Sendable (LogFileError) -> Void) {
        output.afterPending { [file] in file.reopen().map(failed) }
    }

    /// Reports the suppressed records, and waits up to a second until everything is written.
    func flush() {
        for record in quota.withLock({ $0.endPeriod() }) { output.add(Self.line(record)) }
        output.flush()
    }

    private static func line(_ record: AuditRecord) -> String {
        func short(_ text: String) -> String {
            String(decoding: text.utf8.prefix(valueLengthMax), as: UTF8.self)
        }
        var json = JSONWriter()
        json.object { json in
            json.field("time", Timestamp(wiber_wall_nanoseconds()).rfc3339)
            json.field("user", short(record.user.text))
            if !record.account.isGlobal { json.field("account", record.account.description) }
            json.field("address", record.address)
            json.field("action", short(record.action))
            json.field("target", short(record.target))
            json.field("outcome", short(record.outcome))
        }
        return String(decoding: json.bytes, as: UTF8.self)
    }
}

extension AuditRecord {
    /// Reads a shard's event of the level `audit`.
    init(_ event: TraceEvent) {
        let fields = Dictionary(event.metadata) { first, _ in first }
        self.init(
            user: fields["user"].map { ByteString($0) },
            account: fields["account"].flatMap { AccountName($0) } ?? .global,
            address: fields["address"] ?? "",
            action: fields["action"] ?? "\(event.message)",
            target: fields["target"] ?? "",
            outcome: fields["outcome"] ?? ""
        )
    }

    /// A record that says that others are missing.
    static func notice(
        user: ByteString,
        about target: String = "",
        _ outcome: String
    ) -> AuditRecord {
        AuditRecord(user: user, address: "", action: "audit", target: target, outcome: outcome)
    }
}
