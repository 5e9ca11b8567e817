import WiberFrontend
import WiberShardContext

/// The proxied reads, by their tunnel to a replica, with an index by client.
struct ProxiedReadTable {
    private(set) var all: [ConnectionID: ProxiedRead] = [:]
    private var bySession: [ConnectionID: Set<ConnectionID>] = [:]
    private var inboxBytes: [ConnectionID: Int] = [:]

    var count: Int { all.count }

    subscript(_ connection: ConnectionID) -> ProxiedRead? {
        get { all[connection] }
        set {
            let before = all.removeValue(forKey: connection)
            all[connection] = newValue
            if let session = (newValue ?? before)?.session {
                let growth = (newValue?.inbox.count ?? 0) - (before?.inbox.count ?? 0)
                let bytes = inboxBytes(of: session) + growth
                inboxBytes[session] = bytes == 0 ? nil : bytes
            }
            if let newValue {
                if before == nil { bySession[newValue.session, default: []].insert(connection) }
            } else if let before {
                bySession[before.session]?.remove(connection)
                if bySession[before.session]?.isEmpty == true { bySession[before.session] = nil }
            }
        }
    }

    func count(of session: ConnectionID) -> Int { bySession[session]?.count ?? 0 }

    /// The bytes of incomplete lines that replicas have sent for a client.
    func inboxBytes(of session: ConnectionID) -> Int { inboxBytes[session] ?? 0 }

    /// The tunnels of a client's proxied reads, oldest first.
    func connections(of session: ConnectionID) -> [ConnectionID] {
        (bySession[session] ?? []).sorted { $0.rawValue < $1.rawValue }
    }
}
