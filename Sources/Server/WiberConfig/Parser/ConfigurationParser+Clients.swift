import WiberBase
import WiberShardContext
import Yams

/// The limits on clients, and the record of the other settings that a reload compares.
extension ConfigurationParser {
    /// The top-level keys that SIGHUP reloads.
    static let reloadedKeys =
        accessKeys + [
            "client_memory", "max_payload", "max_connections", "max_pending", "ping_interval",
            "max_topics", "mappings", "remotes", "disk_reserve", "disk_quota", "log_level",
        ]

    /// Reads the limits; `topicCount` is the number of topics that the file lists.
    mutating func parseClientLimits(_ fields: [String: Node], topicCount: Int) -> ClientLimits {
        var limits = ClientLimits()
        if let size = size(fields, "client_memory", in: (1 << 20)...Int.max, "at least 1MiB") {
            limits.memoryBytes = size
        }
        let payloadRange = 1...ClientLimits.payloadBytesMax
        if let size = size(fields, "max_payload", in: payloadRange, "at most 64MiB") {
            limits.payloadBytes = size
        }
        if let size = size(fields, "max_pending", in: (1 << 10)...Int.max, "at least 1KiB") {
            limits.pendingBytes = size
        }
        let range = 1...ClientLimits.connectionsMax
        if let count = reader.integer(fields["max_connections"], "max_connections", in: range) {
            limits.connections = count
        }
        if let interval = reader.duration(fields["ping_interval"], "ping_interval") {
            limits.pingInterval = Instant.Span(nanoseconds: interval)
            if limits.pingInterval < .milliseconds(100) || limits.pingInterval > .seconds(86_400) {
                reader.error(fields["ping_interval"], "`ping_interval` must be from 100ms to 24h.")
            }
        }
        limits.topics = reader.integer(fields["max_topics"], "max_topics", in: 1...1_000_000)
        if let most = limits.topics, most < topicCount {
            reader.error(
                fields["max_topics"],
                "`max_topics` is \(most), but `topics` lists \(topicCount). Raise `max_topics`."
            )
        }
        warnOfTightLimits(limits, fields)
        return limits
    }

    private mutating func size(
        _ fields: [String: Node],
        _ key: String,
        in range: ClosedRange<Int>,
        _ rule: String
    ) -> Int? {
        guard let size = reader.bytes(fields[key], key).map({ Int(clamping: $0) }) else {
            return nil
        }
        guard range.contains(size) else {
            reader.error(fields[key], "`\(key)` must be \(rule).")
            return nil
        }
        return size
    }

    private mutating func warnOfTightLimits(_ limits: ClientLimits, _ fields: [String: Node]) {
        let parts = [
            ("client_memory", limits.memoryBytes / 4), ("max_pending", limits.pendingBytes),
        ]
        for (key, size) in parts where size < limits.payloadBytes {
            reader.warn(
                fields[key] ?? fields["max_payload"],
                "`\(key)` is so low that one large message can disconnect a client. Raise it, or"
                    + " lower `max_payload`."
            )
        }
    }

    /// A hash of each top-level setting that takes effect only when the node starts.
    static func startupSettings(_ fields: [String: Node]) -> [String: Int] {
        fields.filter { !reloadedKeys.contains($0.key) }.mapValues { node in
            var hasher = Hasher()
            hash(node, into: &hasher, depth: 0)
            return hasher.finalize()
        }
    }

    /// Hashes a value down to a fixed depth, which no valid setting exceeds.
    private static func hash(_ node: Node, into hasher: inout Hasher, depth: Int) {
        guard depth < 6 else { return }
        hasher.combine(node.scalar?.string)
        for item in node.sequence.map({ Array($0) }) ?? [] {
            hash(item, into: &hasher, depth: depth + 1)
        }
        let pairs = node.mapping.map { Array($0) } ?? []
        for (key, value) in pairs.sorted(by: { $0.key.string ?? "" < $1.key.string ?? "" }) {
            hasher.combine(key.string)
            hash(value, into: &hasher, depth: depth + 1)
        }
    }
}

extension ClientLimits {
    /// Each key of the configuration file with its value, as the file could state it.
    package var settings: [(key: String, value: String)] {
        let sizes = [(1 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB")]
        let times = [(60_000_000_000, "m"), (1_000_000_000, "s"), (1_000_000, "ms"), (1, "ns")]
        func text(_ value: Int, _ units: [(Int, String)]) -> String {
            units.first { value.isMultiple(of: $0.0) }.map { "\(value / $0.0)\($0.1)" }
                ?? "\(value)"
        }
        return [
            ("client_memory", text(memoryBytes, sizes)), ("max_payload", text(payloadBytes, sizes)),
            ("max_connections", "\(connections)"), ("max_pending", text(pendingBytes, sizes)),
            ("ping_interval", text(Int(clamping: pingInterval.nanoseconds), times)),
            ("max_topics", topics.map { "\($0)" } ?? "none"),
        ]
    }
}
