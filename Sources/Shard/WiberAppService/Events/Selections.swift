import WiberShardContext
import WiberSubject

/// The distinct lists of filters among a topic's streams.
///
/// A message is matched once against all of them, so a stream costs nothing for the messages of
/// other subjects.
struct Selections {
    var table: SubjectTable
    private var entries: [[[UInt8]]: (id: SubscriptionID, streamCount: Int)] = [:]
    private var lastID: UInt64 = 0

    init(seed: UInt64) { table = SubjectTable(seed: seed) }

    mutating func add(_ stream: EventStream, _ work: WorkMeter) {
        guard !stream.filters.isEmpty else { return }
        if entries[stream.filters] == nil {
            lastID += 1
            let id = SubscriptionID(rawValue: lastID)
            for filter in stream.filters {
                _ = filter.withUnsafeBytes { table.insert(id, $0, queue: nil) }
            }
            work.charge(steps: 16 * stream.filters.count + table.takeSteps())
            entries[stream.filters] = (id, 0)
        }
        entries[stream.filters]?.streamCount += 1
        stream.selection = entries[stream.filters]?.id
    }

    mutating func remove(_ stream: EventStream) {
        entries[stream.filters]?.streamCount -= 1
        guard let entry = entries[stream.filters], entry.streamCount == 0 else { return }
        for filter in stream.filters {
            _ = filter.withUnsafeBytes { table.remove(entry.id, $0, queue: nil) }
        }
        entries[stream.filters] = nil
    }
}
