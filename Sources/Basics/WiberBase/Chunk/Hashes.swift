/// The hash functions that the host supplies, because a pure target has no library for them.
public struct Hashes: Sendable {
    /// A function that returns the hash of some bytes.
    public typealias Function = @Sendable (UnsafeRawBufferPointer) -> [UInt8]
    /// A function that returns the authentication code of a message under a key.
    public typealias KeyedFunction = @Sendable (_ key: [UInt8], _ message: [UInt8]) -> [UInt8]

    /// The digest for deduplication.
    public let digest: Digester
    /// MD5 (RFC 1321), whose result has 16 bytes; only for checksums that a protocol prescribes.
    public let md5: Function
    /// SHA-256 (FIPS 180-4), whose result has 32 bytes.
    public let sha256: Function
    /// HMAC with SHA-256 (RFC 2104), whose result has 32 bytes.
    public let hmac: KeyedFunction

    /// Collects the functions of a library.
    public init(
        digest: @escaping Digester,
        md5: @escaping Function,
        sha256: @escaping Function,
        hmac: @escaping KeyedFunction
    ) {
        self.digest = digest
        self.md5 = md5
        self.sha256 = sha256
        self.hmac = hmac
    }

    /// Creates insecure functions with results of the same lengths, for a simulated node.
    public init(imitatedBy digester: @escaping Digester) {
        let short: Function = { bytes in
            let digest = digester(bytes)
            return withUnsafeBytes(of: (digest.high.bigEndian, digest.low.bigEndian)) { Array($0) }
        }
        let long: Function = { bytes in
            let half = short(bytes)
            return half + half.withUnsafeBytes(short)
        }
        digest = digester
        md5 = short
        sha256 = long
        hmac = { key, message in (key.withUnsafeBytes(long) + message).withUnsafeBytes(long) }
    }
}
