/// Writes to several keys of one bucket that take effect together or not at all.
///
/// Each key may appear once. Pass the transaction to ``KeyValueStore/commit(_:)``.
public struct KeyValueTransaction: Sendable {
    enum Condition: Equatable {
        case unconditional
        case absent
        case revision(UInt64)
    }

    struct Write {
        let key: String
        /// `nil` deletes the key.
        let value: Payload?
        let condition: Condition
    }

    private(set) var writes: [Write] = []

    /// Creates an empty transaction.
    public init() {}

    /// The keys, in the order of their writes.
    public var keys: [String] { writes.map(\.key) }

    /// Sets a key's value.
    public mutating func put(_ key: String, _ value: Payload) {
        writes.append(Write(key: key, value: value, condition: .unconditional))
    }

    /// Sets the value of a key, which must not exist.
    public mutating func create(_ key: String, _ value: Payload) {
        writes.append(Write(key: key, value: value, condition: .absent))
    }

    /// Sets the value of a key, whose latest revision must be `revision`.
    public mutating func update(_ key: String, _ value: Payload, revision: UInt64) {
        writes.append(Write(key: key, value: value, condition: .revision(revision)))
    }

    /// Deletes a key, whose latest revision must be `revision` if that is given.
    public mutating func delete(_ key: String, revision: UInt64? = nil) {
        let condition = revision.map(Condition.revision) ?? .unconditional
        writes.append(Write(key: key, value: nil, condition: condition))
    }
}
