import CWiber
import WiberBase
import WiberHTTP
import WiberJSON
import WiberShardContext

extension AuditRecord {
    /// The action of a record that says that others are missing.
    static let noticeAction = "audit"
    /// Longer values are truncated, in bytes.
    private static let valueLengthMax = 600

    /// Reads a shard's event of the level `audit`.
    init(_ event: TraceEvent) {
        var fields = Dictionary(event.metadata) { first, _ in first }
        fields["action"] = fields["action"] ?? "\(event.message)"
        self.init(field: { fields[$0] })
    }

    /// Reads a line of the log; the fields of a damaged line are empty.
    init(line: [UInt8]) {
        let fields = JSONObject(line)
        self.init(field: { fields?.text($0) })
    }

    private init(field: (String) -> String?) {
        let account = field("account").flatMap { AccountName($0) } ?? .global
        self.init(
            user: field("user").map { ByteString($0) },
            role: field("role"),
            userAccount: field("user_account").flatMap { AccountName($0) } ?? account,
            account: account,
            address: field("address") ?? "",
            action: field("action") ?? "",
            target: field("target") ?? "",
            outcome: field("outcome") ?? ""
        )
    }

    /// A record that says that others are missing.
    static func notice(
        for owner: AuditOwner?,
        about target: String = "",
        _ outcome: String
    ) -> AuditRecord {
        AuditRecord(
            user: owner?.user,
            role: owner?.role,
            userAccount: owner?.account ?? .global,
            address: "",
            action: noticeAction,
            target: target,
            outcome: outcome
        )
    }

    /// The record as JSON, with the current time and a newline.
    var line: [UInt8] {
        func short(_ text: String) -> String {
            String(decoding: text.utf8.prefix(Self.valueLengthMax), as: UTF8.self)
        }
        var json = JSONWriter()
        json.object { json in
            json.field("time", Timestamp(wiber_wall_nanoseconds()).rfc3339)
            json.field("user", short(user.text))
            if !account.isGlobal { json.field("account", account.description) }
            json.field("address", address)
            json.field("action", short(action))
            json.field("target", short(target))
            json.field("outcome", short(outcome))
            if !role.isEmpty { json.field("role", role) }
            if userAccount != account { json.field("user_account", userAccount.description) }
        }
        return json.bytes + [UInt8(ascii: "\n")]
    }
}
