import WiberBase
import WiberJSON
import WiberTime

/// Reads the committed log in event-time order, with the `ReorderBuffer` of a real subscription.
///
/// The event-time guide runs one subscriber for each stop of its slider.
struct GuideSubscriber {
    /// The stops of the slider, in milliseconds.
    static let windows: [UInt64] = [1, 50, 100, 150, 200, 300, 400, 600, 1_000]
    /// The window that the story describes, in milliseconds.
    static let scriptWindow: UInt64 = 200

    private let window: UInt64
    private let timeline: GuideTimeline
    private var buffer: ReorderBuffer
    private var labels: [UInt64: String] = [:]

    init(window: UInt64, timeline: GuideTimeline) {
        self.window = window
        self.timeline = timeline
        let cursor = ReorderCursor(start: Sequence(1))
        buffer = ReorderBuffer(window: .milliseconds(window), cursor: cursor)
    }

    /// Processes the next committed entry.
    mutating func read(_ entry: GuideEntry, at now: UInt64) {
        if entry.messages.isEmpty {
            buffer.advance(to: entry.time, unread: entry.nextSequence)
            release(unread: entry.nextSequence, at: now)
        }
        for message in entry.messages {
            let sequence = Sequence(message.sequence)
            labels[message.sequence] = message.label
            buffer.advance(to: message.time, unread: sequence)
            release(unread: sequence, at: now)
            let placement = buffer.add(
                sequence,
                at: message.time,
                eventTime: message.eventTime,
                size: message.label.utf8.count
            )
            release(unread: Sequence(message.sequence + 1), at: now)
            switch placement {
            case .held:
                guard labels[message.sequence] != nil else { break }
                note(.held, message.label, "holds \(message.label)", at: now)
            case .late: deliver(message.sequence, isLate: true, at: now)
            case .unordered: deliver(message.sequence, isLate: false, at: now)
            case .repeated: break
            }
        }
    }

    private mutating func release(unread: Sequence, at now: UInt64) {
        var due: [UInt64] = []
        while let held = buffer.release() { due.append(held.sequence.rawValue) }
        let watermark = buffer.cursor(unread: unread).watermark
        if watermark > .zero {
            let value = timeline.time(of: watermark)
            timeline.add(to: .watermarks, at: now) { [window] json in
                json.field("window", window)
                json.field("value", millisecondsOf: value)
            }
        }
        for sequence in due { deliver(sequence, isLate: false, at: now) }
    }

    private mutating func deliver(_ sequence: UInt64, isLate: Bool, at now: UInt64) {
        guard let label = labels.removeValue(forKey: sequence) else { return }
        timeline.add(to: .deliveries, at: now) { [window] json in
            json.field("window", window)
            json.field("sequence", sequence)
            json.field("late", isLate)
        }
        if window == Self.scriptWindow { timeline.picture.delivered += label }
        let text = isLate ? "delivers \(label) late" : "delivers \(label)"
        note(isLate ? .late : .released, label, text, at: now)
    }

    private func note(_ kind: GuideEvent.Kind, _ label: String, _ text: String, at now: UInt64) {
        var event = GuideEvent(kind, on: nil, "With a \(window) ms window, the subscriber \(text)")
        event.window = window
        event.labels = [label]
        timeline.add(event, at: now)
    }
}
