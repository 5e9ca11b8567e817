import WiberBase
import WiberTime

/// A client's subscription in event-time order, which checks each line that it gets
/// (docs/design/time.md#event-time-order).
struct OrderedSubscription {
    /// The topic with event times.
    ///
    /// Its messages are never deleted.
    static let topic = "news"
    static let check = "event-time order"

    /// The reorder window, in nanoseconds.
    private let window: UInt64
    private let dropsLate: Bool
    private let isJSON: Bool
    private let wantsCursors: Bool
    /// The first sequence, or `nil` for new messages only.
    ///
    /// The first cursor then gives the start.
    private let from: UInt64?
    private var model: EventTimeModel?
    private var cursor: ReorderCursor?
    private var received: Set<UInt64> = []
    /// The event time of the last message that was not late.
    private var lastEventTime: UInt64 = 0
    /// The sequence in a `LATE` line whose message comes next.
    private var announced: UInt64?
    /// Whether the current connection has confirmed the subscription.
    private(set) var isConfirmed = false

    /// Chooses random options.
    ///
    /// `last` is the topic's last sequence.
    init(_ random: inout RandomSource, last: UInt64) {
        window = (random.pick([1, 50, 250, 2_000] as [UInt64]) ?? 1) * 1_000_000
        dropsLate = random.chance(perMille: 250)
        isJSON = random.chance(perMille: 400)
        wantsCursors = random.chance(perMille: 800)
        let start = random.chance(perMille: 500) ? 1 : random.draw(1...last + 1)
        from = wantsCursors && random.chance(perMille: 250) ? nil : start
        model = from.map { [window] in EventTimeModel(start: $0, window: window) }
    }

    /// Whether a new connection can resume the subscription.
    var canResume: Bool { cursor != nil }

    /// Returns the request for a new connection.
    mutating func request() -> String {
        isConfirmed = false
        announced = nil
        var line = "SUB \(Self.topic)" + (from.map { " \($0)" } ?? "")
        line += " ORDER \(window / 1_000_000)ms" + (dropsLate ? " DROP" : "")
        if wantsCursors { line += " CURSOR " + (cursor?.description ?? "-") }
        return line + (isJSON ? " JSON\r\n" : "\r\n")
    }

    /// Handles a line other than `INFO` and `ERR`, and returns a violation or `nil`.
    mutating func take(_ line: String, log: [EventTimeModel.Row]) -> String? {
        let words = line.split(separator: " ", maxSplits: 3)
        let argument = words.count > 2 ? String(words[2]) : ""
        if words.first == "OK" {
            isConfirmed = true
        } else if words.first == "LATE", !isJSON, announced == nil {
            announced = UInt64(argument)
        } else if words.first == "CURSOR", wantsCursors, let next = ReorderCursor(argument) {
            cursor = next
            model = model ?? EventTimeModel(start: next.start.rawValue, window: window)
        } else if words.first == "MSG", let sequence = UInt64(argument) {
            let isLate = isJSON ? line.split(separator: ",").contains("\"late\":true") : nil
            defer { announced = nil }
            cursor?.skip += 1
            return take(sequence, isFlagged: isLate ?? (announced == sequence), log)
        } else {
            return "got the unexpected line \(line)"
        }
        return nil
    }

    /// The first message that should arrive once the topic is quiet, and has not.
    mutating func firstMissing(in log: [EventTimeModel.Row]) -> UInt64? {
        guard let start = model?.start else { return nil }
        return stride(from: start, through: UInt64(log.count), by: 1).first { sequence in
            !received.contains(sequence) && !(dropsLate && model?.isLate(sequence, in: log) == true)
        }
    }

    private mutating func take(
        _ sequence: UInt64,
        isFlagged: Bool,
        _ log: [EventTimeModel.Row]
    ) -> String? {
        guard let start = model?.start, start <= sequence, sequence <= log.count else {
            return "got message \(sequence), which is not part of its subscription"
        }
        guard received.insert(sequence).inserted else { return "got message \(sequence) twice" }
        if !isFlagged, let time = log[Int(sequence) - 1].eventTime {
            guard time >= lastEventTime else {
                return "got message \(sequence) with event time \(time) after \(lastEventTime)"
            }
            lastEventTime = time
        }
        guard model?.isLate(sequence, in: log) == isFlagged else {
            return "got message \(sequence) as \(isFlagged ? "late" : "on time"), unlike the model"
        }
        return isFlagged && dropsLate ? "got the late message \(sequence) despite DROP" : nil
    }
}
