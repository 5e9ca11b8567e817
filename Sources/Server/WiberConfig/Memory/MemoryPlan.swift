import WiberBase
package import WiberShardContext

/// The budgets of a node: those that its configuration states, and shares of its memory for the rest.
///
/// The shares add up to two thirds, and stop growing at the sizes for a large machine
/// (docs/design/resources.md#memory-budgets).
package struct MemoryPlan: Equatable, Sendable {
    /// The memory from which the defaults follow.
    package let total: AvailableMemory
    /// The budgets that are fixed while the node runs.
    package private(set) var limits = MemoryLimits()
    /// The limits on clients, with `client_memory`.
    package private(set) var clients: ClientLimits
    /// The size of the archive's cache in bytes, or zero without an archive.
    package let archiveBytes: Int
    /// The same, unless the setting `memory` exceeds what the machine or the cgroup allows.
    private let actual: AvailableMemory

    /// Divides the memory.
    package init(_ settings: MemorySettings, clients: ClientLimits, available: AvailableMemory) {
        let total = settings.total.map { AvailableMemory(bytes: $0, source: .setting) } ?? available
        func share(_ divisor: Int, upTo standard: Int) -> Int {
            let mebibytes = (max(total.bytes, AvailableMemory.bytesMin) / divisor) >> 20
            return min(standard, mebibytes << 20)
        }
        self.total = total
        self.clients = clients
        actual =
            available.source != .environment && available.bytes < total.bytes ? available : total
        archiveBytes = settings.archive ?? share(32, upTo: ArchiveSettings().cacheBytes)
        let large = MemoryLimits()
        limits.total = actual.bytes
        limits.ids = settings.ids ?? share(16, upTo: large.ids)
        limits.subjects = settings.subjects ?? share(8, upTo: large.subjects)
        limits.timesToLive = settings.timesToLive ?? share(16, upTo: large.timesToLive)
        limits.consumers = settings.consumers ?? share(8, upTo: large.consumers)
        limits.buffers = share(16, upTo: large.buffers)
        let clientShare = share(8, upTo: ClientLimits().memoryBytes)
        self.clients.memoryBytes = settings.clients ?? max(clientShare, 4 * clients.payloadBytes)
    }

    /// The total and each budget, by their keys in the configuration file.
    package var sizes: [(key: String, bytes: Int)] {
        let archive = archiveBytes > 0 ? [("archive.cache", archiveBytes)] : []
        return [
            ("memory", total.bytes), ("dedup_memory", limits.ids),
            ("subject_memory", limits.subjects), ("ttl_memory", limits.timesToLive),
            ("consumer_memory", limits.consumers), ("client_memory", clients.memoryBytes),
        ] + archive
    }

    /// Says why the node can run out of memory, and what to do; `nil` if the budgets fit.
    package var warning: String? {
        let needed = limits.needed(clients: clients.memoryBytes, archive: archiveBytes)
        guard needed > actual.bytes else { return nil }
        let remedy =
            if actual.bytes < AvailableMemory.bytesMin {
                "Give the node at least 256MiB."
            } else if actual != total {
                "Lower `memory`, or give the node more."
            } else {
                "Lower the budgets that the file sets or `max_payload`, or give the node more."
            }
        return "With full budgets, the node needs about \(Self.text(needed)) of memory, but it has"
            + " \(Self.text(actual.bytes)) (from the \(actual.source.rawValue)). \(remedy)"
    }

    /// Formats a size as the file could state it, rounded down to MiB.
    package static func text(_ bytes: Int) -> String {
        SizeText.format(bytes: UInt64(clamping: (bytes >> 20) << 20))
    }
}
