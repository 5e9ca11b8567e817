/// A name, a subject or a key, which is compared, hashed and sorted as bytes
/// (docs/design/security.md#client-text).
///
/// `String` equates texts that Unicode calls equivalent, and joins a dot with a combining mark that
/// follows it. NATS does neither. Invalid UTF-8 is kept, and is replaced only in ``text``.
public struct ByteString: UTF8Text, Hashable, Comparable, ExpressibleByStringInterpolation {
    /// The bytes.
    public let utf8: [UInt8]

    /// Copies bytes, which need not be valid UTF-8.
    @inlinable public init(bytes: some Swift.Sequence<UInt8>) { utf8 = Array(bytes) }

    /// Copies the bytes of a text.
    @inlinable public init(_ text: some UTF8Text) { utf8 = Array(text.utf8) }

    /// Copies the bytes of a literal.
    public init(stringLiteral text: String) { utf8 = Array(text.utf8) }

    /// Whether there are no bytes.
    @inlinable public var isEmpty: Bool { utf8.isEmpty }

    /// Whether the bytes are valid UTF-8, so that ``text`` loses nothing.
    public var isValidUTF8: Bool { utf8.withUnsafeBytes(UTF8Check.isValid) }

    /// The form for output, which must not be compared or used as a key.
    public var text: String { String(decoding: utf8, as: UTF8.self) }

    /// The same as ``text``.
    public var description: String { text }

    /// Returns whether the bytes start with those of `prefix`.
    public func starts(with prefix: some UTF8Text) -> Bool { utf8.starts(with: prefix.utf8) }

    /// Hashes the bytes.
    public func hash(into hasher: inout Hasher) {
        hasher.combine(utf8.count)
        utf8.withUnsafeBytes { hasher.combine(bytes: $0) }
    }

    /// Returns whether `left` sorts first by its bytes.
    public static func < (left: Self, right: Self) -> Bool {
        left.utf8.lexicographicallyPrecedes(right.utf8)
    }

    /// Returns whether a string has the same bytes.
    public static func == (left: Self, right: String) -> Bool {
        left.utf8.elementsEqual(right.utf8)
    }

    /// Returns whether a string has other bytes.
    public static func != (left: Self, right: String) -> Bool { !(left == right) }
}

/// A `String` or a ``ByteString``, for functions that only read the bytes or print them.
public protocol UTF8Text: CustomStringConvertible, Sendable {
    /// The type of the bytes.
    associatedtype Bytes: Collection<UInt8>

    /// The bytes.
    var utf8: Bytes { get }
}

extension String: UTF8Text {}
