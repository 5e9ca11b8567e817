/// The name of an account, which has its own subjects, topics and users
/// (docs/design/accounts.md#accounts-in-names).
///
/// A name is ASCII, so it compares as bytes. In operator mode it is the account's public key.
public struct AccountName: Hashable, Comparable, UTF8Text {
    /// The account of the users and topics that name none.
    public static let global = AccountName(checked: "$G")
    /// The system account, unless the configuration names another one.
    public static let system = AccountName(checked: "$SYS")
    /// The maximum length of a name, in bytes.
    public static let lengthMax = 128
    /// The rule of ``init(_:)``, for error messages.
    public static let rule = "use 1 to 128 ASCII characters without spaces, slashes, `*` or `>`"

    /// The name.
    public let description: String

    private init(checked text: String) { description = text }

    /// Returns `nil` unless the text follows ``rule``.
    public init?(_ text: some UTF8Text) { self.init(bytes: text.utf8) }

    /// Returns `nil` unless the bytes follow ``rule``.
    public init?(bytes: some Collection<UInt8>) {
        guard !bytes.isEmpty, bytes.count <= Self.lengthMax, bytes.allSatisfy(Self.isAllowed)
        else { return nil }
        description = String(decoding: bytes, as: UTF8.self)
    }

    /// The bytes of the name.
    public var utf8: String.UTF8View { description.utf8 }

    /// Whether this is ``global``.
    public var isGlobal: Bool { description == "$G" }

    /// Returns whether `left` sorts first by its bytes.
    public static func < (left: Self, right: Self) -> Bool { left.description < right.description }

    /// Reads a name that `appendString` has written.
    ///
    /// - Throws: ``CodecError`` if the name is truncated or invalid.
    public static func decode(_ reader: inout ByteReader) throws(CodecError) -> AccountName {
        let bytes = try reader.slice(Int(try reader.integer(UInt32.self)))
        guard let name = AccountName(bytes: bytes) else {
            throw .invalid(field: "account", value: UInt64(bytes.count))
        }
        return name
    }

    private static func isAllowed(_ byte: UInt8) -> Bool {
        switch Unicode.Scalar(byte) {
        case "*", ">", "/", "\\": false
        case _: byte > 0x20 && byte < 0x7f
        }
    }
}
