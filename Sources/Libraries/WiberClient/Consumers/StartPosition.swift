/// The first message that a consumer delivers.
public enum StartPosition: Sendable, Hashable {
    /// The oldest message.
    case all
    /// The first message that is stored after the consumer was created.
    case new
    /// The newest message.
    case last
    /// The newest message on each subject.
    case lastPerSubject
    /// The first message with at least this sequence.
    case sequence(UInt64)
    /// The first message that was stored at this time or later.
    case time(UnixTime)

    /// Reads the position in a consumer's configuration.
    init(_ fields: JSON) {
        self =
            switch fields["deliver_policy"].text {
            case "new": .new
            case "last": .last
            case "last_per_subject": .lastPerSubject
            case "by_start_sequence": .sequence(fields["opt_start_seq"].number ?? 1)
            case "by_start_time": fields["opt_start_time"].time.map(Self.time) ?? .all
            case _: .all
            }
    }

    func write(to fields: inout JSON) {
        (fields["opt_start_seq"], fields["opt_start_time"]) = (.null, .null)
        switch self {
        case .all: fields["deliver_policy"] = "all"
        case .new: fields["deliver_policy"] = "new"
        case .last: fields["deliver_policy"] = "last"
        case .lastPerSubject: fields["deliver_policy"] = "last_per_subject"
        case .sequence(let sequence):
            fields["deliver_policy"] = "by_start_sequence"
            fields["opt_start_seq"] = JSON(max(1, sequence))
        case .time(let time):
            fields["deliver_policy"] = "by_start_time"
            fields["opt_start_time"] = JSON(time)
        }
    }
}
