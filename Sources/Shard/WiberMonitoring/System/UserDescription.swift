import WiberAuth
import WiberBase
import WiberFrontend
import WiberJSON

/// The report of `$SYS.REQ.USER.INFO`.
enum UserDescription {
    /// Describes the user of a connection; `time` is the wall clock, and `policy` names the account.
    static func json(of session: Session, _ policy: AccessPolicy, at time: Timestamp) -> [UInt8] {
        var json = JSONWriter()
        json.object { json in
            json.field("user", session.identity?.user?.name.text ?? "")
            if let name = session.identity?.user?.token?.name, !name.isEmpty {
                json.field("user_name", name)
            }
            json.field("account", session.account.description)
            let name = policy.tokens.issuers[session.account]?.name ?? ""
            json.field("account_name", name.isEmpty ? session.account.description : name)
            if let end = session.identity?.user?.token?.expiresAt {
                let seconds =
                    max(0, min(end, Int64.max / 1_000_000_000))
                    - Int64(time.rawValue / 1_000_000_000)
                json.field("expires", signed: seconds * 1_000_000_000)
            }
            guard let permissions = session.permissions else { return }
            json.object("permissions") { json in
                json.object("publish") { write(permissions.publish, into: &$0) }
                json.object("subscribe") { write(permissions.subscribe, into: &$0) }
                guard let responses = permissions.responses else { return }
                json.object("responses") { json in
                    json.field("max", signed: Int64(responses.count))
                    json.field("ttl", signed: Int64(clamping: responses.lifetime.nanoseconds))
                }
            }
        }
        return json.bytes
    }

    private static func write(_ rules: SubjectRules, into json: inout JSONWriter) {
        if let allow = rules.allow { json.array("allow", allow) { $0.string($1.description) } }
        if !rules.deny.isEmpty { json.array("deny", rules.deny) { $0.string($1.description) } }
    }
}
