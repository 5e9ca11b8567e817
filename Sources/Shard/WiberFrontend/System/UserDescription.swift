import WiberAuth
import WiberBase
import WiberJSON

/// The report of `$SYS.REQ.USER.INFO`.
enum UserDescription {
    /// Describes the user of a connection.
    static func json(of session: Session) -> [UInt8] {
        var json = JSONWriter()
        json.object { json in
            json.field("user", session.identity?.user?.name.text ?? "")
            if let name = session.identity?.user?.token?.name, !name.isEmpty {
                json.field("user_name", name)
            }
            json.field("account", session.account.description)
            json.field("account_name", session.account.description)
            guard let permissions = session.permit?.permissions else { return }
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
