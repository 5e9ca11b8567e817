/// The reason why a shard has halted, such as a failed sync.
public final class ShardFailure: Error, CustomStringConvertible {
    /// The cause, with advice for the operator.
    public let description: String

    init(_ reason: String) { description = reason }
}
