import WiberSubject

/// The filters of the SUBSCRIBE packets that this node has read, and not answered yet.
///
/// A matching publish waits briefly for them. Applications rely on this order, because other brokers
/// subscribe without a round trip to a log, although MQTT promises nothing before SUBACK.
final class PendingFilters {
    /// Each publish is compared with all patterns, so a storm of subscriptions is not waited for.
    private static let patternsMax = 32

    private var entries: [(owner: ObjectIdentifier, pattern: [UInt8])] = []

    var isEmpty: Bool { entries.isEmpty }

    func add(_ patterns: [[UInt8]], of owner: AnyObject) {
        entries += patterns.prefix(Self.patternsMax - entries.count).map {
            (ObjectIdentifier(owner), $0)
        }
    }

    func remove(of owner: AnyObject) { entries.removeAll { $0.owner == ObjectIdentifier(owner) } }

    func matches(_ subject: [UInt8]) -> Bool {
        entries.contains { Subject.overlaps($0.pattern, subject) }
    }
}
