/// A cluster-wide number that says which formats nodes may write
/// (docs/design/formats.md#feature-levels).
///
/// The level rises once every node supports the next one, and never falls. Every format on disk or
/// on the wire belongs to a level, and is not written below it.
public struct FeatureLevel: RawRepresentable, Hashable, Comparable, Sendable,
    CustomStringConvertible
{
    /// The level number, from 1.
    public let rawValue: UInt16
    /// Wraps a number.
    public init(rawValue: UInt16) { self.rawValue = rawValue }
    /// The decimal number.
    public var description: String { String(rawValue) }
    /// Orders by number.
    public static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }

    /// The level at which every cluster starts, with the formats of release 0.4
    /// (docs/design/formats.md#frozen-formats).
    public static let base = FeatureLevel(rawValue: 1)
    /// The level of all formats that release 0.5 adds.
    public static let release05 = FeatureLevel(rawValue: 2)
    /// A level that only tests enable, so that upgrades stay tested (docs/testing.md).
    ///
    /// It gates one meta command, `markTestLevel`. Keep it one above the highest supported level.
    public static let test = FeatureLevel(rawValue: 3)
}

/// The range of feature levels that a node supports.
public struct LevelRange: Hashable, Sendable, CustomStringConvertible {
    /// The lowest supported level.
    public let min: FeatureLevel
    /// The highest supported level.
    public let max: FeatureLevel

    /// The levels that this release supports.
    public static let supported = LevelRange(.base, .release05)
    /// The levels that the previous release supports.
    public static let previous = LevelRange(.base, .base)
    /// The supported levels and ``FeatureLevel/test``.
    public static let testing = LevelRange(.base, .test)

    /// Creates a range.
    ///
    /// - Precondition: `1 <= min <= max`.
    public init(_ min: FeatureLevel, _ max: FeatureLevel) {
        precondition(min >= .base, "level \(min)")
        precondition(min <= max, "levels \(min) to \(max)")
        self.min = min
        self.max = max
    }

    /// `1 to 2`, or `1` alone.
    public var description: String { min == max ? "\(min)" : "\(min) to \(max)" }

    /// Whether the range includes `level`.
    public func contains(_ level: FeatureLevel) -> Bool { level >= min && level <= max }

    /// Returns the range with its maximum capped at `limit`, but not below its minimum.
    public func held(to limit: FeatureLevel?) -> LevelRange {
        guard let limit else { return self }
        return LevelRange(min, Swift.max(min, Swift.min(max, limit)))
    }

    /// Appends the minimum and the maximum, 16 bits each.
    public func encode(into bytes: inout [UInt8]) {
        bytes.appendInteger(min.rawValue)
        bytes.appendInteger(max.rawValue)
    }

    /// Decodes a range.
    ///
    /// - Throws: ``CodecError`` unless `1 <= min <= max`.
    public static func decode(_ reader: inout ByteReader) throws(CodecError) -> LevelRange {
        let min = FeatureLevel(rawValue: try reader.integer())
        let max = FeatureLevel(rawValue: try reader.integer())
        guard min >= .base, min <= max else {
            throw .invalid(field: "levels", value: UInt64(min.rawValue))
        }
        return LevelRange(min, max)
    }
}
