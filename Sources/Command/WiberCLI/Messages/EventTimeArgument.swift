import ArgumentParser
import CWiber
import WiberBase

/// The value of `wiber pub --event-time`.
enum EventTimeArgument {
    /// The time at which each message is sent.
    case now
    case fixed(Timestamp)

    init(_ text: String) throws {
        if text == "now" {
            self = .now
        } else if let time = Timestamp(eventTime: text) {
            self = .fixed(time)
        } else {
            throw ValidationError(
                "Use an RFC 3339 time such as 2026-11-23T08:00:00Z, nanoseconds since 1970, or now."
                    + " The year must be from 1970 to 2553."
            )
        }
    }

    /// The event time of the next message, in RFC 3339 format.
    var text: String {
        switch self {
        case .now: Timestamp(wiber_wall_nanoseconds()).rfc3339
        case .fixed(let time): time.rfc3339
        }
    }
}
