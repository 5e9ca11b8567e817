import CWiber
import Crypto
import Foundation
import WiberNATSProtocol

/// The keys with which a process signs and encrypts its requests to auth callouts.
struct CalloutKeys: Sendable {
    /// The start of an encrypted message, which a nonce of 24 bytes and a NaCl box follow.
    private static let version = Array("xkv1".utf8)
    /// The size of the nonce and of the box's tag.
    private static let overhead = 40

    /// The public key that signs, which a request gives as the server's ID.
    let serverKey: String
    /// The public key to which a service may encrypt its replies.
    let curveKey: String
    private let signingKey = Curve25519.Signing.PrivateKey()
    private let curveSecret: [UInt8]

    /// Generates random keys.
    init() throws(TokenProblem) {
        var publicKey = [UInt8](repeating: 0, count: 32)
        var secret = publicKey
        guard wiber_box_key_pair(&publicKey, &secret) == 0 else {
            throw TokenProblem("libsodium cannot generate a key")
        }
        serverKey = NKeyText.serverKey.encode(Array(signingKey.publicKey.rawRepresentation))
        (curveKey, curveSecret) = (NKeyText.curveKey.encode(publicKey), secret)
    }

    /// Makes a JWT from the JSON of its claims.
    func sign(_ json: [UInt8]) throws(TokenProblem) -> [UInt8] {
        guard let jwt = try? SignedToken.sign(json, with: signingKey) else {
            throw TokenProblem("the request cannot be signed")
        }
        return Array(jwt.utf8)
    }

    func seal(_ bytes: [UInt8], to key: String) throws(TokenProblem) -> [UInt8] {
        var sealed = [UInt8](repeating: 0, count: bytes.count + Self.overhead)
        guard let key = NKeyText.curveKey.decode(key),
            wiber_box_seal(&sealed, bytes, bytes.count, key, curveSecret) == 0
        else { throw TokenProblem("the auth callout's xkey cannot be used") }
        return Self.version + sealed
    }

    func open(_ message: [UInt8], from key: String) throws(TokenProblem) -> [UInt8] {
        let sealed = Array(message.dropFirst(Self.version.count))
        var bytes = [UInt8](repeating: 0, count: max(0, sealed.count - Self.overhead))
        guard message.starts(with: Self.version), !bytes.isEmpty,
            let key = NKeyText.curveKey.decode(key),
            wiber_box_open(&bytes, sealed, sealed.count, key, curveSecret) == 0
        else { throw TokenProblem("the auth callout's reply cannot be decrypted") }
        return bytes
    }
}
