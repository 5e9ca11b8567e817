/// The time at which a delayed message becomes due, by the cluster's clock.
///
/// A time in the past is due at once. A delay can be up to 100 years.
public enum Delay: Sendable, Hashable {
    /// This long after the server has received the message.
    case after(Duration)
    /// At this time.
    case until(UnixTime)

    /// The header that delays a message.
    package static let header = "Wiber-Delay"

    /// The value of ``header``.
    package var text: String {
        switch self {
        case .after(let duration): "\(max(0, duration.wholeNanoseconds))ns"
        case .until(let time): time.description
        }
    }
}
