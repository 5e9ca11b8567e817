/// The identity of a topic in a cluster: its account, and its name in that account.
///
/// Operators see it as `account/name`, or as the name alone in the global account. Neither part
/// can contain a slash.
public struct TopicName: Hashable, Comparable, UTF8Text, ExpressibleByStringLiteral {
    /// The maximum length of the qualified form, in bytes.
    public static let lengthMax = AccountName.lengthMax + 1 + 255

    /// The account that owns the topic.
    public let account: AccountName
    /// The name that the account's clients use.
    public let name: ByteString

    /// Creates the identity, without validating the name.
    public init(_ name: some UTF8Text, in account: AccountName) {
        self.init(bytes: name.utf8, in: account)
    }

    /// Creates the identity from the bytes of a name.
    public init(bytes: some Swift.Sequence<UInt8>, in account: AccountName) {
        self.account = account
        name = ByteString(bytes: bytes)
    }

    /// Parses `account/name`; a text without an account names a topic of `account`.
    ///
    /// Never pass a client's text, because it could name any account.
    public init(qualified text: some UTF8Text, default account: AccountName = .global) {
        let bytes = Array(text.utf8)
        if let slash = bytes.firstIndex(of: UInt8(ascii: "/")),
            let named = AccountName(bytes: bytes[..<slash])
        {
            self.init(bytes: bytes[(slash + 1)...], in: named)
        } else {
            self.init(bytes: bytes, in: account)
        }
    }

    /// Parses a literal like ``init(qualified:default:)``.
    public init(stringLiteral text: String) { self.init(qualified: text) }

    /// The bytes of the qualified form.
    public var utf8: [UInt8] {
        account.isGlobal ? name.utf8 : account.utf8 + [UInt8(ascii: "/")] + name.utf8
    }

    /// The qualified form.
    public var description: String { String(decoding: utf8, as: UTF8.self) }

    /// Orders by account, and then by name.
    public static func < (left: Self, right: Self) -> Bool {
        (left.account, left.name) < (right.account, right.name)
    }
}
