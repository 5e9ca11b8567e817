/// The payload of the requests `CONSUMER.KEY.*`.
public struct KeyRequest: Equatable, Sendable {
    /// The key.
    public var key = ""
    /// A rate such as `10/s`, `unlimited` or `default`; empty to keep the key's rate.
    public var rate = ""
    /// A number, `unlimited` or `default`; empty to keep the key's limit.
    public var inFlight = ""
    /// A number of turns in each round, or `default`; empty to keep the key's weight.
    public var weight = ""

    /// The fields in JSON.
    public static let table = FieldTable(
        KeyRequest(),
        [
            Field("key", \.key, .text, .always),
            Field("rate", \.rate, .text),
            Field("in_flight", \.inFlight, .text),
            Field("weight", \.weight, .text),
        ]
    )

    /// Creates a value with the defaults.
    public init() {}
}

/// The response to a ``KeyRequest``, which describes the key after the request.
public struct KeyStatus: Equatable, Sendable {
    /// The key.
    public var key = ""
    /// Whether no job of the key starts.
    public var isPaused = false
    /// The rate in effect, or `unlimited`.
    public var rate = ""
    /// The limit on running jobs in effect, or `unlimited`.
    public var inFlight = ""
    /// The number of the key's turns in each round.
    public var weight: UInt64 = 1
    /// Whether a limit differs from the consumer's, or the weight from 1.
    public var hasOwnLimits = false
    /// The key's jobs, which only `CONSUMER.KEY.INFO` counts.
    public var jobs: JobCounts?

    /// The fields in JSON.
    public static let table = FieldTable(
        KeyStatus(),
        named: "QueueKeyDocument",
        [
            Field("key", \.key, .text, .always),
            Field("paused", \.isPaused, .flag, .always),
            Field("rate", \.rate, .text, .always),
            Field("in_flight", \.inFlight, .text, .always),
            Field("weight", \.weight, .unsigned, .always),
            Field("own_limits", \.hasOwnLimits, .flag, .always),
            Field("jobs", \.jobs, .optional(.object(JobCounts.table))),
        ]
    )

    /// Creates a value with the defaults.
    public init() {}
}
