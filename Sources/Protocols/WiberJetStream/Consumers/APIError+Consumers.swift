extension APIError {
    /// The action is `create`, and a consumer with other settings has the name.
    public static let consumerExists = APIError(400, 10_148, "consumer already exists")
    /// The action is `update`, and no consumer has the name.
    public static let consumerDoesNotExist = APIError(400, 10_149, "consumer does not exist")
    /// The update changes the deliver subject of a push consumer that has a subscriber.
    public static let consumerNameInUse = APIError(400, 10_013, "consumer name already in use")
    /// The stream has as many consumers as it may have.
    public static let consumerLimit = APIError(400, 10_026, "maximum consumers limit reached")

    static func ackPendingLimit(_ limit: UInt64) -> APIError {
        APIError(400, 10_121, "consumer max ack pending exceeds system limit of \(limit)")
    }

    /// The consumer cannot be reset to the requested sequence.
    public static func invalidReset(_ reason: String) -> APIError {
        APIError(400, 10_204, "invalid reset: \(reason)")
    }

    /// The settings or the update are refused for a reason that has no code of its own.
    static func consumerRefused(_ reason: String) -> APIError { APIError(500, 10_012, reason) }
}
