import WiberBase
import WiberFrontend
import WiberJSON

/// A number of NATS messages, and the size of their headers and payloads.
struct Traffic {
    var messages: UInt64 = 0
    var bytes: UInt64 = 0

    /// Writes the figures as an object field.
    func write(_ name: String, into json: inout JSONWriter) {
        json.object(name) { json in
            json.field("msgs", messages)
            json.field("bytes", bytes)
        }
    }
}

/// The clients of one account on this node, and their traffic since the node started.
struct AccountUse {
    var connections: UInt64 = 0
    /// The leaf node connections, which ``connections`` leaves out.
    var leaves: UInt64 = 0
    var subscriptions: UInt64 = 0
    var slowConsumers: UInt64 = 0
    /// The messages to the clients.
    var sent = Traffic()
    /// The messages from the clients.
    var received = Traffic()

    /// Adds the traffic of a client.
    mutating func addTraffic(of client: RouterInspector.Client) {
        sent.messages &+= client.messages.sent
        sent.bytes &+= client.bytes.sent
        received.messages &+= client.messages.received
        received.bytes &+= client.bytes.received
    }

    /// Writes the fields of a row of `/accstatz`.
    func write(of account: AccountName, into json: inout JSONWriter) {
        json.field("acc", account.description)
        json.field("name", account.description)
        json.field("conns", connections)
        json.field("leafnodes", leaves)
        json.field("total_conns", connections + leaves)
        json.field("num_subscriptions", subscriptions)
        sent.write("sent", into: &json)
        received.write("received", into: &json)
        json.field("slow_consumers", slowConsumers)
    }
}
