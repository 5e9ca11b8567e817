import WiberBase
import WiberJSON
import WiberSim

/// Collects what the viewer draws, and writes it as JSON (docs/guides.md#http-routes).
///
/// Times are nanoseconds since ``begin(at:)`` here, and milliseconds in the JSON.
final class GuideTimeline {
    /// A list in the JSON, other than the events.
    enum Track: String, CaseIterable {
        case states, messages, cuts, clocks, stamps, stored, deliveries, watermarks, consumer
        case points
    }

    private typealias Record = (inout JSONWriter) -> Void

    /// The events that have not been written yet.
    private(set) var events: [GuideEvent] = []
    /// The state after the newest records, which each event keeps a copy of.
    var picture = GuidePicture()
    private let guide: Guide
    private var records: [Track: [Record]] = [:]
    /// The true time at which the timeline begins; `nil` while the cluster forms.
    private var origin: UInt64?
    private var latest: Int64 = -1_000

    init(_ guide: Guide) { self.guide = guide }

    var hasBegun: Bool { origin != nil }

    func begin(at now: UInt64) { origin = now }

    /// Converts a true time.
    func time(_ now: UInt64) -> Int64 { Int64(now) - Int64(origin ?? now) }

    /// Converts a reading of a system clock.
    func time(of stamp: Timestamp) -> Int64 {
        Int64(bitPattern: stamp.rawValue &- MachineClock.epoch &- (origin ?? 0))
    }

    /// Adds a record after all events so far, even those of the same instant.
    func add(to track: Track, at now: UInt64, _ fields: @escaping (inout JSONWriter) -> Void) {
        add(to: track, time: nextTime(now), fields)
    }

    /// Adds a record at a time of the timeline, which must not precede the track's last record.
    func add(to track: Track, time: Int64, _ fields: @escaping (inout JSONWriter) -> Void) {
        guard hasBegun else { return }
        records[track, default: []].append { json in
            json.field("t", millisecondsOf: time)
            fields(&json)
        }
    }

    func add(_ event: GuideEvent, at now: UInt64) {
        guard hasBegun else { return }
        var event = event
        latest = nextTime(now)
        event.time = latest
        event.picture = picture
        events.append(event)
    }

    /// Adds a message in flight.
    ///
    /// A `nil` end is the client.
    func addMessage(
        _ kind: String,
        _ label: String?,
        from: Int?,
        to: Int?,
        during flight: ClosedRange<UInt64>
    ) {
        let arrival = time(flight.upperBound)
        add(to: .messages, at: flight.lowerBound) { json in
            json.field("arrives", millisecondsOf: arrival)
            json.field("from", from.map(GuideNode.name) ?? "client")
            json.field("to", to.map(GuideNode.name) ?? "client")
            json.field("kind", kind)
            if let label { json.field("label", label) }
        }
    }

    func caption(_ event: GuideEvent, _ heading: String, _ text: String, rule: GuideRule?) {
        guard let position = events.firstIndex(where: { $0.time == event.time }) else { return }
        events[position].caption = (heading, text)
        events[position].rule = rule ?? event.rule
    }

    /// Writes everything that was added since the last call, and forgets it.
    func drain(at now: UInt64, into json: inout JSONWriter) {
        json.field("end", millisecondsOf: nextTime(now))
        for track in Track.allCases {
            json.array(track.rawValue, records[track] ?? []) { $0.object($1) }
        }
        let shown = events.filter { $0.caption != nil || guide.shows($0.kind) }
        json.array("events", shown) { json, event in json.object { Self.write(event, into: &$0) } }
        records = [:]
        events = []
    }

    /// Events are at least 1 µs apart, so that the viewer can stop between any two of them.
    func nextTime(_ now: UInt64) -> Int64 { max(time(now), latest + 1_000) }

    private static func write(_ event: GuideEvent, into json: inout JSONWriter) {
        json.field("t", millisecondsOf: event.time)
        json.field("kind", event.kind.rawValue)
        json.field("node", event.nodeIndex.map(GuideNode.name))
        json.field("text", event.text)
        if let window = event.window { json.field("window", window) }
        if let rule = event.rule { json.object("rule", rule.write) }
        guard let caption = event.caption else { return }
        json.field("heading", caption.heading)
        json.field("caption", caption.text)
    }
}
