import WiberBase
import WiberClient

/// The kind of topic without which a header of a publish has no effect.
enum StorageNeed: Comparable {
    /// Any topic, which may be a stream of another account, of a hub or of nats-server.
    case topic
    /// A topic of Wiber, because nats-server would store the message and ignore the header.
    case wiberTopic
    /// A job queue, because any other topic would ignore the header.
    case queue

    /// The only headers of clients that also work without a topic.
    private static let live: [Header] = [
        .traceDestination, .traceOnly, .requiredLevel, .mqttPayloadFormat, .mqttResponseTopic,
        .mqttCorrelationData, .mqttUserProperty, .httpOwn, .noMasking,
    ]

    private static let ofJobs: [Header] = [
        .uniqueID, .replaceID, .expires, .attemptsMax, .workflow, .step, .always,
    ]

    /// Returns the strictest need among `headers`, with the name of the header that has it.
    static func strictest(of headers: Headers) -> (need: Self, header: String)? {
        headers.compactMap { field in Self(header: field.name).map { ($0, field.name) } }
            .max { $0.0 < $1.0 }
    }

    private init?(header name: String) {
        func matches(_ row: Header) -> Bool {
            row.isFamily ? name.utf8.starts(with: row.utf8) : name.utf8.elementsEqual(row.utf8)
        }
        guard Header.all().contains(where: { $0.writer == .client && matches($0) }),
            !Self.live.contains(where: matches)
        else { return nil }
        if Self.ofJobs.contains(where: matches) {
            self = .queue
        } else {
            self = matches(.wiberNames) ? .wiberTopic : .topic
        }
    }
}
