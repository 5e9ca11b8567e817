/// The range of peer protocol versions that a node supports.
///
/// Two nodes use the highest version that both support.
public struct WireVersions: Hashable, Sendable, CustomStringConvertible {
    /// The lowest supported version.
    public let lowest: UInt8
    /// The highest supported version.
    public let highest: UInt8

    /// The versions that this release supports.
    public static let supported = WireVersions(14, 14)
    /// The version in the header of handshake frames.
    ///
    /// It never changes, so that any two releases can negotiate. Later releases may only append
    /// fields to these frames.
    public static let handshake: UInt8 = 5

    /// Creates a range.
    ///
    /// - Precondition: `lowest <= highest`.
    public init(_ lowest: UInt8, _ highest: UInt8) {
        precondition(lowest <= highest, "versions \(lowest) to \(highest)")
        self.lowest = lowest
        self.highest = highest
    }

    /// `5 to 6`, or `5` alone.
    public var description: String {
        lowest == highest ? "\(lowest)" : "\(lowest) to \(highest)"
    }

    /// Returns the highest version in both ranges, or `nil` if they do not overlap.
    public func common(with other: WireVersions) -> UInt8? {
        let version = min(highest, other.highest)
        return version >= max(lowest, other.lowest) ? version : nil
    }

    /// Explains that two nodes have no common version, in words that suit the log of either.
    public static func conflict(
        _ node: String,
        _ versions: WireVersions,
        _ other: String,
        _ others: WireVersions
    ) -> String {
        let isOlder = versions.highest < others.lowest
        let (old, new) = isOlder ? (node, other) : (other, node)
        return
            "Node \(node) supports peer protocol version \(versions), but node \(other)"
            + " supports version \(others). Start \(old) with a newer release, or \(new) with"
            + " an older one."
    }

    /// Appends the lowest and the highest version, 8 bits each.
    public func encode(into bytes: inout [UInt8]) { bytes += [lowest, highest] }

    /// Decodes a range.
    ///
    /// - Throws: ``CodecError`` unless `lowest <= highest`.
    public static func decode(_ reader: inout ByteReader) throws(CodecError) -> WireVersions {
        let lowest = try reader.integer(UInt8.self)
        let highest = try reader.integer(UInt8.self)
        guard lowest <= highest else {
            throw .invalid(field: "wire versions", value: UInt64(lowest))
        }
        return WireVersions(lowest, highest)
    }
}
