import WiberBase
public import WiberConsumer
import WiberJSON

extension ActivityReport {
    /// The fields of `wiber_activity`.
    public static let table = FieldTable(
        ActivityReport(),
        [
            Field("last_pull_ms", \.lastPullMilliseconds, .optional(.unsigned), .always),
            Field("last_delivery_ms", \.lastDeliveryMilliseconds, .optional(.unsigned), .always),
            Field("last_ack_ms", \.lastAckMilliseconds, .optional(.unsigned), .always),
            Field("observed_ms", \.observedMilliseconds, .unsigned, .always),
            Field("ack_rate", \.ackRate, .thousandths, .always),
            Field("done_rate", \.doneRate, .thousandths, .always),
            Field("arrival_rate", \.arrivalRate, .thousandths, .always),
            Field("trend", \.trend, trends, .always),
            Field("drain_ms", \.drainMilliseconds, .optional(.unsigned), .always),
            Field("oldest_unacked", \.oldestUnacked, .optional(.object(UnackedMessage.table))),
            Field("is_stuck", \.isStuck, .flag, .always),
            Field("held_by_pause", \.planned.paused, .unsigned),
            Field("held_by_rate", \.planned.limited, .unsigned),
            Field("held_by_retry", \.planned.retrying, .unsigned),
            Field("outcomes", \.outcomes, .object(outcomeTable), .always),
            Field("given_up_kept", \.givenUpKept, .unsigned, .always),
            Field("first_given_up", \.firstGivenUp, .unsigned),
            Field("last_given_up_ms", \.lastGivenUpMilliseconds, .optional(.unsigned), .always),
            Field("last_expired_ms", \.lastExpiredMilliseconds, .optional(.unsigned), .always),
            Field("archive_problem", \.archiveProblem, .text),
        ]
    )

    private static let outcomeTable = FieldTable(
        MessageOutcomes(),
        [
            Field("acknowledged", \.acknowledged, .unsigned, .always),
            Field("terminated", \.terminated, .unsigned, .always),
            Field("given_up", \.givenUp, .unsigned, .always),
            Field("deleted", \.deleted, .unsigned, .always),
        ]
    )

    private static let trends = FieldKind<Trend>.choice([
        "unknown": .unknown, "growing": .growing, "steady": .steady, "shrinking": .shrinking,
    ])
}

extension UnackedMessage {
    static let table = FieldTable(
        UnackedMessage(),
        [
            Field("sequence", \.sequence, .unsigned, .always),
            Field("subject", \.subject, .text),
            Field("state", \.state, states, .always),
            Field("deliveries", \.deliveries, .unsigned, .always),
            Field("age_ms", \.ageMilliseconds, .unsigned, .always),
            Field("is_age_minimum", \.isAgeMinimum, .flag),
            Field("next_attempt_ms", \.nextAttemptMilliseconds, .optional(.unsigned), .always),
            Field("is_blocking", \.isBlocking, .flag, .always),
            Field("last_error", \.lastError, .text),
        ]
    )

    private static let states = FieldKind<State>.choice([
        "in_flight": .inFlight, "in_progress": .inProgress, "delayed": .delayed, "due": .due,
        "dead": .dead,
    ])
}

extension FieldKind where Value == UInt64 {
    /// A number with exactly three decimals, times 1,000.
    fileprivate static var thousandths: Self {
        Self(.number) { json in
            let parts = try json.rawValue().split(separator: UInt8(ascii: "."))
            guard parts.count == 2, parts[1].count == 3,
                let number = UInt64(String(decoding: Array(parts.joined()), as: UTF8.self))
            else { throw json.error("a number with three decimals") }
            return number
        } write: { number, json in
            json.rawValue(
                Array("\(number / 1_000).\(String(1_000 + number % 1_000).dropFirst())".utf8)
            )
        }
    }
}
