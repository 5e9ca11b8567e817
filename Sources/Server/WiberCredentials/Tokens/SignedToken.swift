import Crypto
import Foundation
import WiberAuth
import WiberNATSProtocol

/// The reason why a JWT or the settings of operator mode cannot be used.
public struct TokenProblem: Error, CustomStringConvertible {
    /// The cause, which never quotes a JWT.
    public let description: String

    /// Creates a problem.
    public init(_ description: String) { self.description = description }
}

/// A NATS JWT of version 1 or 2, whose issuer's signature is valid.
///
/// That says nothing about whether the issuer is trusted, or the JWT is in date.
struct SignedToken: Sendable {
    /// The claims that all kinds of JWT have.
    struct Claims: Decodable, Sendable {
        /// The claims that version 1 has at the top, and version 2 in `nats`.
        struct Details: Decodable, Sendable {
            let type: String?
            let version: Int?
            let tags: [String]?
            let issuerAccount: String?
        }

        let iss: String
        let sub: String
        let aud: String?
        let name: String?
        let iat: Int64?
        let exp: Int64?
        let nbf: Int64?
        let type: String?
        let tags: [String]?
        let issuerAccount: String?
        let nats: Details?
    }

    private struct Header: Decodable {
        let typ: String
        let alg: String
    }

    private struct Envelope<Body: Decodable>: Decodable { let nats: Body? }

    let claims: Claims
    private let json: Data

    var isVersion1: Bool { claims.type != nil }
    var tags: [String] { (isVersion1 ? claims.tags : claims.nats?.tags) ?? [] }
    var issuedAt: Int64 { max(0, claims.iat ?? 0) }
    var expiresAt: Int64? { claims.exp.flatMap { $0 > 0 ? $0 : nil } }
    /// The account for which a signing key has signed; `nil` if the issuer is the account.
    var issuerAccount: String? {
        (isVersion1 ? claims.issuerAccount : claims.nats?.issuerAccount).flatMap {
            $0.isEmpty ? nil : $0
        }
    }

    /// Verifies a JWT of the type `kind`, or of any type, that a key of the kind `signer` has signed.
    init(
        _ text: some Collection<UInt8>,
        kind: String?,
        signedBy signer: NKeyText
    ) throws(TokenProblem) {
        guard text.count <= OperatorSettings.tokenBytesMax else {
            throw TokenProblem("the JWT is too long")
        }
        let parts = Array(text).split(
            separator: UInt8(ascii: "."),
            maxSplits: 3,
            omittingEmptySubsequences: false
        )
        guard parts.count == 3, let head = Base64URL.decode(parts[0]),
            let json = Base64URL.decode(parts[1]),
            let header = try? Self.decoder.decode(Header.self, from: head),
            header.typ.uppercased() == "JWT",
            let claims = try? Self.decoder.decode(Claims.self, from: json)
        else { throw TokenProblem("the JWT is malformed") }
        let signed: [UInt8]
        switch header.alg.lowercased() {
        case "ed25519": signed = Array(parts[1])
        case "ed25519-nkey": signed = Array(text.dropLast(parts[2].count + 1))
        case _: throw TokenProblem("the JWT is not signed with an NKey")
        }
        guard signer.verifies(parts[2], of: signed, by: claims.iss) else {
            throw TokenProblem("the JWT's signature is wrong, or is from the wrong kind of key")
        }
        guard claims.nats?.version ?? 0 <= 2 else {
            throw TokenProblem("the JWT has an unknown version")
        }
        if let kind, kind != claims.type ?? claims.nats?.type {
            throw TokenProblem("the JWT does not have the type \(kind)")
        }
        self.claims = claims
        self.json = json
        try ClaimLimit.tags.check(tags)
        guard claims.name?.utf8.count ?? 0 <= 4_096 else {
            throw TokenProblem("the JWT's name exceeds 4096 bytes")
        }
    }

    /// Decodes the claims in `nats`; `nil` if there are none.
    func body<Body: Decodable>(_ type: Body.Type) throws(TokenProblem) -> Body? {
        do {
            return try Self.decoder.decode(Envelope<Body>.self, from: json).nats
        } catch {
            throw TokenProblem("a claim of the JWT has the wrong type")
        }
    }

    /// Whether the JWT is in date, at a time in seconds since 1970.
    func isValid(at time: Int64) -> Bool { claims.nbf ?? 0 <= time && time < expiresAt ?? .max }

    /// The next time at which ``isValid(at:)`` changes; `nil` for never.
    func nextChange(after time: Int64) -> Int64? {
        [claims.nbf, expiresAt].compactMap { $0 }.filter { $0 > time }.min()
    }

    /// Makes a JWT of version 2 from the JSON of its claims.
    static func sign(_ json: [UInt8], with key: Curve25519.Signing.PrivateKey) throws -> String {
        let header = Array(#"{"typ":"JWT","alg":"ed25519-nkey"}"#.utf8)
        let signed = Base64URL.encode(header) + "." + Base64URL.encode(json)
        return signed + "." + Base64URL.encode(Array(try key.signature(for: Array(signed.utf8))))
    }

    private static var decoder: JSONDecoder {
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        return decoder
    }
}

/// Base64 with the alphabet for URLs, and without padding (RFC 4648 §5).
enum Base64URL {
    static func encode(_ bytes: [UInt8]) -> String {
        let text = Data(bytes).base64EncodedString().utf8.filter { $0 != UInt8(ascii: "=") }
        return String(decoding: swapping(text, "+/", "-_"), as: UTF8.self)
    }

    /// Also accepts the standard alphabet and padding.
    static func decode(_ text: some Collection<UInt8>) -> Data? {
        let digits = swapping(text.filter { $0 != UInt8(ascii: "=") }, "-_", "+/")
        let padding = [UInt8](repeating: UInt8(ascii: "="), count: (4 - digits.count % 4) % 4)
        return Data(base64Encoded: Data(digits + padding))
    }

    private static func swapping(_ text: [UInt8], _ old: String, _ new: String) -> [UInt8] {
        let (old, new) = (Array(old.utf8), Array(new.utf8))
        return text.map { $0 == old[0] ? new[0] : $0 == old[1] ? new[1] : $0 }
    }
}

extension NKeyText {
    /// Whether `key` is of this kind, and has made the base64 `signature` of `message`.
    func verifies(_ signature: some Collection<UInt8>, of message: [UInt8], by key: String) -> Bool
    {
        guard let bytes = decode(key),
            let key = try? Curve25519.Signing.PublicKey(rawRepresentation: bytes),
            let signature = Base64URL.decode(signature), signature.count == 64
        else { return false }
        return key.isValidSignature(signature, for: message)
    }
}
