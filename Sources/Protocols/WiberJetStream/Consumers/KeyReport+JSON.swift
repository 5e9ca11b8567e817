import WiberBase
public import WiberConsumer
import WiberJSON

extension KeyReport {
    /// The fields of the response to `CONSUMER.KEYS`.
    public static let table = FieldTable(
        KeyReport(),
        named: "KeyList",
        [
            Field("keys", \.count, .unsigned, .always),
            Field("held_by_in_flight", \.heldByInFlight, .unsigned, .always),
            Field("held_by_rate", \.heldByRate, .unsigned, .always),
            Field("held_by_pause", \.heldByPause, .unsigned),
            Field("override_count", \.overrideCount, .unsigned),
            Field("overrides", \.overrides, .list(.object(backlogTable))),
            Field("largest", \.largest, .list(.object(backlogTable)), .always),
            Field("oldest", \.oldest, .optional(.object(backlogTable))),
            Field("unread", \.unread, .unsigned, .always),
            Field("is_full", \.isFull, .flag, .always),
            Field("includes_deleted", \.includesDeleted, .flag, .always),
        ]
    )

    private static let backlogTable = FieldTable(
        KeyBacklog(),
        named: "KeyListBacklog",
        [
            Field("key", \.key, .text, .always),
            Field("waiting", \.waiting, .unsigned, .always),
            Field("in_flight", \.inFlight, .unsigned, .always),
            Field("oldest_seq", \.oldestSequence, .unsigned, .always),
            Field("oldest_age_s", \.oldestAgeSeconds, .unsigned, .always),
            Field("limit", \.limit, limits.named("KeyListLimit"), .always),
            Field("own_rate", \.ownRate, .text),
            Field("own_in_flight", \.ownInFlight, .text),
            Field("own_weight", \.ownWeight, .unsigned),
        ]
    )

    private static let limits = FieldKind<KeyBacklog.Limit>.choice([
        "none": .none, "key_in_flight": .inFlight, "key_rate": .keyRate,
        "max_ack_pending": .ackPending, "rate": .rate, "paused": .paused,
    ])
}
