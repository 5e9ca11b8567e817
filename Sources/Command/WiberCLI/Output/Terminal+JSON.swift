import WiberAdminClient
import WiberTerminal

extension Terminal {
    static func printJSON(_ value: [String: Any]) { say(encodeJSON(value)) }

    static func printJSON(list: [Any]) { say(encodeJSON(list)) }
}
