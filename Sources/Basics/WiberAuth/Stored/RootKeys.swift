public import WiberBase

/// The keys of `authorization.access_key_file`, which derive the secrets of stored access keys.
///
/// The first key issues new secrets, and all keys verify. A description shows only their IDs.
public struct RootKeys: Equatable, Sendable, CustomReflectable {
    /// The name of a root key, which reveals nothing about it.
    public struct ID: Hashable, Sendable, CustomStringConvertible {
        /// The first 8 bytes of an HMAC under the key.
        public let rawValue: UInt64

        /// Wraps the number.
        public init(rawValue: UInt64) { self.rawValue = rawValue }

        /// The ID as 16 hexadecimal digits.
        public var description: String {
            let digits = String(rawValue, radix: 16)
            return String(repeating: "0", count: 16 - digits.utf8.count) + digits
        }
    }

    private static let secretLength = 40
    private static let alphabet = Array(
        "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz".utf8
    )

    /// The IDs, in the order of the file.
    public private(set) var ids: [ID] = []
    private var keys: [[UInt8]] = []

    /// Creates the keys of a node without such a file.
    public init() {}

    /// Takes the keys of a file, which have 32 bytes each.
    public init(_ keys: [[UInt8]], hmac: Hashes.KeyedFunction) {
        self.keys = keys
        ids = keys.map { key in
            let code = hmac(key, Array("wiber root key id".utf8))
            return ID(rawValue: code.prefix(8).reduce(0) { $0 << 8 | UInt64($1) })
        }
    }

    /// The key that issues new secrets; `nil` if there are no keys.
    public var current: ID? { ids.first }

    /// A mirror that has only the IDs.
    public var customMirror: Mirror { Mirror(self, children: ["ids": ids]) }

    /// Whether the file has a key.
    public func contains(_ id: ID) -> Bool { ids.contains(id) }

    /// Whether a proof needs no root key that is missing.
    public func verifies(_ proof: User.Proof) -> Bool {
        if case .accessKey(.stored(let key)) = proof { contains(key.rootKey) } else { true }
    }

    /// Returns the secret of an access key; `nil` if its root key is missing.
    ///
    /// A stored key's secret is an HMAC of its salt and its ID, as 40 letters and digits. It must
    /// never change for the same values.
    public func secret(of key: AccessKey, hmac: Hashes.KeyedFunction) -> Secret? {
        switch key {
        case .configured(_, let secret): return secret
        case .stored(let stored):
            guard let position = ids.firstIndex(of: stored.rootKey) else { return nil }
            let message = "wiber access key secret".utf8 + stored.salt + stored.id.utf8
            return Secret(Self.digits(of: hmac(keys[position], message)))
        }
    }

    /// Writes a big-endian number in base 62, from its lowest digit on.
    private static func digits(of bytes: [UInt8]) -> ByteString {
        var number = bytes
        var text: [UInt8] = []
        for _ in 0..<secretLength {
            var remainder = 0
            for index in number.indices {
                let part = remainder << 8 | Int(number[index])
                number[index] = UInt8(part / 62)
                remainder = part % 62
            }
            text.append(alphabet[remainder])
        }
        return ByteString(bytes: text)
    }
}
