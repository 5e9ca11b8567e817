import ArgumentParser
import WiberBase
import WiberConfig
import WiberNodeClient
import WiberTime

/// The options of `wiber sub` that choose the order of delivery.
struct OrderOptions: ParsableArguments {
    enum Order: String, ExpressibleByArgument, CaseIterable {
        case sequence
        case eventTime = "event-time"
    }

    enum LatePolicy: String, ExpressibleByArgument, CaseIterable {
        case flag
        case drop
    }

    @Option(help: "The order in which messages are shown.") var order: Order = .sequence
    @Option(
        name: .customLong("window"),
        help: ArgumentHelp(
            "How far event times may be out of order, from 1ms to 1h. Required for event-time.",
            valueName: "duration"
        ),
        transform: Self.milliseconds
    )
    var windowMilliseconds: UInt64?
    @Option(
        help: ArgumentHelp("What to do with a late message. (default: flag)", valueName: "policy")
    )
    var late: LatePolicy?

    /// The order of the subscription, or `nil` for sequence order.
    var eventTimeOrder: TopicClient.Order? {
        windowMilliseconds.map { TopicClient.Order(window: $0, dropsLate: late == .drop) }
    }

    func validate() throws {
        if order == .eventTime, windowMilliseconds == nil {
            throw ValidationError("--order event-time requires --window, such as --window 250ms.")
        }
        if order == .sequence, windowMilliseconds != nil || late != nil {
            throw ValidationError("--window and --late require --order event-time.")
        }
    }

    static func milliseconds(_ text: String) throws -> UInt64 {
        guard let nanoseconds = Quantities.nanoseconds(text),
            ReorderWindow.range.contains(Instant.Span(nanoseconds: nanoseconds))
        else { throw ValidationError("Use a duration from 1ms to 1h, such as 250ms.") }
        guard nanoseconds.isMultiple(of: 1_000_000) else {
            throw ValidationError("Use a whole number of milliseconds, such as 250ms.")
        }
        return nanoseconds / 1_000_000
    }
}
