import WiberMQTT

/// The subscriptions of a session, by the text of their filter.
///
/// Only memory limits the filters with QoS 0 of a session that is not persistent. The subscriptions
/// that use a consumer have fixed limits, and can be listed without visiting the others.
struct SessionSubscriptions {
    private typealias Table = [[UInt8]: Subscription]

    private var table = Table()
    private var own = Table()
    private var shared = Table()

    var count: Int { table.count }
    var isEmpty: Bool { table.isEmpty }
    var hasShares: Bool { !shared.isEmpty }

    /// A subscription must be assigned again after its QoS has changed.
    subscript(filter: [UInt8]) -> Subscription? {
        get { table[filter] }
        set {
            table[filter] = newValue
            own[filter] = newValue?.usesOwnConsumer == true ? newValue : nil
            shared[filter] = newValue?.share != nil ? newValue : nil
        }
    }

    /// The shared subscriptions, sorted by filter.
    var shares: [Subscription] { Self.sorted(shared) }
    /// The subscriptions of the session's own consumer, sorted by filter.
    var ofOwnConsumer: [Subscription] { Self.sorted(own) }
    /// All subscriptions, sorted by filter; only for a record that is new, decoded or persistent.
    var all: [Subscription] { Self.sorted(table) }
    /// Like ``all``, in no particular order.
    var unordered: some Collection<Subscription> { table.values }

    private static func sorted(_ table: Table) -> [Subscription] {
        table.values.sorted { $0.request.filter.lexicographicallyPrecedes($1.request.filter) }
    }
}
