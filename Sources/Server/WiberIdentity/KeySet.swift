import Foundation
import JWTKit

/// The public keys with which a provider signs its tokens (RFC 7517).
///
/// The key decides the algorithm, and a token only selects among those that suit the key's type. So
/// `none` matches no key, and a public key never serves as the secret of an HMAC (RFC 8725 §2.1).
struct KeySet: Sendable {
    /// The result of checking a signature.
    enum Finding {
        case valid
        case invalid
        /// The provider may have published the key since this set was read.
        case unknownKey
    }

    private struct Key: Sendable {
        let id: String?
        let algorithms: [String: any JWTAlgorithm]
    }

    private struct Document: Decodable {
        let keys: [Entry]
    }

    /// A member of the set, which may be of a kind that jwt-kit does not know.
    private struct Entry: Decodable {
        private enum Field: String, CodingKey { case use }

        let key: JWK?

        init(from decoder: any Decoder) throws {
            let use = try? decoder.container(keyedBy: Field.self).decode(String.self, forKey: .use)
            key = use ?? "sig" == "sig" ? try? JWK(from: decoder) : nil
        }
    }

    /// The algorithms with public keys, which are the only ones that a token may name.
    static let algorithms = rsa + ["ES256", "ES384", "ES512", "EdDSA"]
    private static let rsa = ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512"]
    private static let keysMax = 100
    /// The most keys that are tried for one token, which may name none.
    private static let attemptsMax = 4

    private var keys: [Key] = []

    /// Creates a set without keys.
    init() {}

    /// Reads a document, and skips the keys that cannot verify a signature.
    ///
    /// - Throws: ``ProviderFailure`` if no key is left.
    init(_ json: Data) async throws(ProviderFailure) {
        let entries = (try? JSONDecoder().decode(Document.self, from: json).keys) ?? []
        for key in entries.compactMap(\.key).prefix(Self.keysMax) {
            var algorithms: [String: any JWTAlgorithm] = [:]
            for name in Self.algorithms(for: key) {
                var bound = key
                (bound.algorithm, bound.keyIdentifier) = (JWK.Algorithm(rawValue: name), "key")
                algorithms[name] = try? await JWTKeyCollection().add(jwk: bound).getKey(
                    for: "key",
                    alg: name
                )
            }
            if !algorithms.isEmpty {
                keys.append(Key(id: key.keyIdentifier?.string, algorithms: algorithms))
            }
        }
        guard !keys.isEmpty else {
            throw ProviderFailure(
                "the key set has no signing key of type RSA (2048 bits or more), EC or OKP"
            )
        }
    }

    var isEmpty: Bool { keys.isEmpty }

    func check(_ token: SignedClaims) -> Finding {
        let named = keys.filter { $0.id == nil || token.keyID == nil || $0.id == token.keyID }
        for algorithm in named.compactMap({ $0.algorithms[token.algorithm] }).prefix(
            Self.attemptsMax
        )
        where (try? algorithm.verify(token.signature, signs: token.signedBytes)) == true {
            return .valid
        }
        return token.keyID != nil && named.contains { $0.id != nil } ? .invalid : .unknownKey
    }

    private static func algorithms(for key: JWK) -> [String] {
        // A set that reveals a private key proves nothing.
        guard key.privateExponent == nil else { return [] }
        let curves = ["P-256": "ES256", "P-384": "ES384", "P-521": "ES512", "Ed25519": "EdDSA"]
        let suitable =
            key.keyType == .rsa ? rsa : curves[key.curve?.rawValue ?? ""].map { [$0] } ?? []
        return suitable.filter { key.algorithm?.rawValue ?? $0 == $0 }
    }
}
