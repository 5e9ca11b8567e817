import WiberBase
import WiberSubject

/// The query parameters of a request for a monitoring page.
public struct MonitoringQuery: Sendable {
    /// The maximum number of rows in a response, so that no request can stall the node.
    public static let rowsMax = 4_096

    /// The level of detail with which subscriptions are listed.
    enum Subscriptions: Equatable {
        case none, subjects, details
    }

    /// The connections to list.
    enum State: String {
        case open, closed
        case all = "any"
    }

    /// The sort key for connections.
    enum Order: String {
        case cid, start, subs, pending, last, idle, uptime, rtt, stop, reason
        case messagesTo = "msgs_to"
        case messagesFrom = "msgs_from"
        case bytesTo = "bytes_to"
        case bytesFrom = "bytes_from"
    }

    /// An invalid query parameter.
    public struct Problem: Error, Hashable, Sendable, CustomStringConvertible {
        /// The error message for the client.
        public let description: String
    }

    var offset = 0
    var limit = 1_024
    var subscriptions = Subscriptions.none
    var state = State.open
    var order = Order.cid
    var connection: UInt64?
    /// If set, only subscriptions that match this subject are listed.
    var test: [UInt8]?
    /// If set, only this account is described.
    var account: AccountName?
    /// The accounts that `/accstatz` lists; empty for all.
    var accounts: Set<AccountName> = []
    /// Whether `/accstatz` also lists the accounts without clients.
    var includesUnused = false
    /// If set, only the connections of this user are listed.
    var user: ByteString?
    /// If set, only the MQTT connections with this client ID are listed.
    var mqttClient: ByteString?
    /// If set, only connections with a subscription that this pattern covers are listed.
    var filterSubject: [UInt8]?

    /// Parses the query parameters of a URL, and ignores unknown ones.
    ///
    /// - Throws: ``Problem`` if a value is invalid, in nats-server's wording where it has one.
    public init(_ parameters: [(name: String, value: String)]) throws(Problem) {
        for (name, value) in parameters {
            switch name {
            case "offset": offset = try Self.number(name, value)
            case "limit":
                // A limit of 0 selects the default, as in nats-server.
                let rows = try Self.number(name, value)
                if rows > 0 { limit = min(rows, Self.rowsMax) }
            case "cid": connection = UInt64(try Self.number(name, value))
            case "subs": subscriptions = try Self.subscriptions(value)
            case "test": test = Array(value.utf8)
            case "acc" where !value.isEmpty: account = try Self.accountName(value)
            case "accounts" where !value.isEmpty: accounts.insert(try Self.accountName(value))
            case "unused": includesUnused = ["1", "t", "true"].contains(value.lowercased())
            case "user" where !value.isEmpty: user = ByteString(value)
            case "mqtt_client" where !value.isEmpty: mqttClient = ByteString(value)
            case "filter_subject" where !value.isEmpty:
                guard Array(value.utf8).withUnsafeBytes(Subject.isValid) else {
                    throw Problem(
                        description: "Invalid filter_subject: use a subject or a pattern."
                    )
                }
                filterSubject = Array(value.utf8)
            case "state":
                let word = value.lowercased()
                guard let found = word == "all" ? .all : State(rawValue: word) else {
                    throw Problem(description: "Invalid state: use open, closed or any.")
                }
                state = found
            case "sort":
                guard let found = Order(rawValue: value.lowercased()) else {
                    throw Problem(description: "invalid sorting option: \(Self.sanitized(value))")
                }
                order = found
            default: break
            }
        }
        if (order == .stop || order == .reason) && state != .closed {
            throw Problem(description: "Sorting by \(order.rawValue) requires state=closed.")
        }
    }

    private static func accountName(_ value: String) throws(Problem) -> AccountName {
        guard let name = AccountName(value) else {
            throw Problem(description: "Invalid account name: \(AccountName.rule).")
        }
        return name
    }

    private static func number(_ name: String, _ value: String) throws(Problem) -> Int {
        guard let number = Int(value), number >= 0 else {
            throw Problem(
                description: "Error decoding int for '\(name)': '\(sanitized(value))' is not a"
                    + " non-negative integer"
            )
        }
        return number
    }

    private static func subscriptions(_ value: String) throws(Problem) -> Subscriptions {
        switch value.lowercased() {
        case "detail": return .details
        case "1", "true", "t": return .subjects
        case "0", "false", "f", "": return .none
        default:
            throw Problem(
                description: "Error decoding boolean for 'subs': '\(sanitized(value))' is not 1, 0 "
                    + "or detail"
            )
        }
    }

    /// Shortens a value for an error message, and drops characters that would need escaping.
    private static func sanitized(_ value: String) -> String {
        String(
            value.unicodeScalars.filter {
                $0.value > 32 && $0.value < 127 && $0 != "\"" && $0 != "\\"
            }
            .prefix(40).map(Character.init)
        )
    }
}
