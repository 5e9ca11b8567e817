import Crypto
import WiberNATSProtocol

#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// A password, a token, an NKey or a JWT, with which a client proves its identity.
///
/// The value prints as `[redacted]`. A client certificate belongs in ``TLSOptions``.
public struct Credentials: Sendable, Equatable, CustomStringConvertible, CustomReflectable {
    /// The mechanisms, with their secrets.
    package enum Kind: Sendable, Equatable {
        case password(user: String, String)
        case token(String)
        case nkey(NKeySeed)
    }

    /// The mechanism and its secret.
    package let kind: Kind
    /// The credentials file that ``reloaded()`` reads.
    private var path: String?

    /// A user's name and password.
    public static func user(_ name: String, password: String) -> Credentials {
        Credentials(kind: .password(user: name, password))
    }

    /// A token, which identifies its user without a name.
    public static func token(_ token: String) -> Credentials { Credentials(kind: .token(token)) }

    /// The seed of a user's NKey, which signs a challenge and is never sent.
    ///
    /// The seed starts with `SU`. Other lines in the text are ignored.
    ///
    /// - Throws: ``WiberError/Code/invalidArgument`` if the text contains no valid seed.
    public static func nkey(seed: String) throws -> Credentials {
        let words = seed.split(whereSeparator: \.isWhitespace)
        guard let bytes = words.compactMap({ NKeyText.seed.decode(String($0)) }).first else {
            throw WiberError(
                .invalidArgument,
                "Invalid NKey seed. Use a user's seed, which has 58 characters and starts with SU."
            )
        }
        return Credentials(kind: .nkey(NKeySeed(bytes: bytes)))
    }

    /// Reads the seed of a user's NKey from a file.
    ///
    /// - Throws: ``WiberError/Code/invalidArgument`` if the file is unreadable or has no seed.
    public static func nkey(seedFile path: String) throws -> Credentials {
        guard let text = try? String(contentsOfFile: path, encoding: .utf8) else {
            // The caller may have passed the seed in place of its path.
            let name = path.hasPrefix("SU") ? "" : " \(path)"
            throw WiberError(
                .invalidArgument,
                "Cannot read the NKey file\(name). Give the path of a file that contains the seed."
            )
        }
        return try nkey(seed: text)
    }

    /// Reads a user's JWT and seed from a `.creds` file, for a server in operator mode.
    ///
    /// The client reads the file again before each attempt to connect, so a renewed JWT needs no
    /// restart.
    ///
    /// - Throws: ``WiberError/Code/invalidArgument`` if the file is unreadable or lacks either.
    public static func file(_ path: String) throws -> Credentials {
        guard let text = try? String(contentsOfFile: path, encoding: .utf8) else {
            // The caller may have passed the contents in place of their path.
            let isSecret = path.contains(where: \.isNewline) || path.hasPrefix("eyJ")
            let name = isSecret || path.hasPrefix("SU") ? "" : " \(path)"
            throw WiberError(
                .invalidArgument,
                "Cannot read the credentials file\(name). Give the path of a .creds file."
            )
        }
        var credentials = try jwt(contents: text)
        credentials.path = path
        return credentials
    }

    /// A user's JWT and seed, from the text of a `.creds` file.
    ///
    /// - Throws: ``WiberError/Code/invalidArgument`` if the text lacks either.
    public static func jwt(contents text: String) throws -> Credentials {
        // Every JWT starts with the base64 of `{"`.
        let jwt = text.split(whereSeparator: \.isWhitespace).first { $0.hasPrefix("eyJ") }
        guard let jwt, case .nkey(var seed)? = try? nkey(seed: text).kind else {
            throw WiberError(
                .invalidArgument,
                "The credentials have no \(jwt == nil ? "JWT" : "user seed"). Use a .creds file"
                    + " with both a user's JWT and its seed."
            )
        }
        seed.jwt = String(jwt)
        return Credentials(kind: .nkey(seed))
    }

    /// The current contents of a credentials file; other credentials do not change.
    package func reloaded() throws -> Credentials { try path.map(Self.file) ?? self }

    /// Always `[redacted]`.
    public var description: String { "[redacted]" }
    /// A mirror without children.
    public var customMirror: Mirror { Mirror(self, children: []) }

    /// The fields for `CONNECT`; none for an NKey if the server has sent no nonce.
    package func connectFields(nonce: String?) throws -> [String: String] {
        switch kind {
        case .password(let user, let password): return ["user": user, "pass": password]
        case .token(let token): return ["auth_token": token]
        case .nkey(let seed):
            return try nonce.map { seed.fields(of: try seed.sign(nonce: $0)) } ?? [:]
        }
    }
}

/// The private half of an NKey.
package struct NKeySeed: Sendable, Equatable {
    /// A public NKey, and its signature in unpadded base64url.
    package typealias Proof = (key: String, signature: String)

    private static let httpPrefix = "wiber-http:"

    fileprivate let bytes: [UInt8]
    /// The token in which an account vouches for the key, if there is one.
    package fileprivate(set) var jwt: String?

    /// Signs the nonce of `INFO`, unless the signature would also be valid for another purpose.
    package func sign(nonce: String) throws -> Proof {
        guard !["{", Self.httpPrefix].contains(where: { nonce.utf8.starts(with: $0.utf8) }) else {
            throw WiberError(
                .protocolViolation,
                "The server asked for a signature of reserved text. Check the server's address."
            )
        }
        return try sign(text: nonce)
    }

    /// Signs the nonce of a login to Wiber's HTTP API.
    package func sign(httpNonce: String) throws -> Proof {
        try sign(text: Self.httpPrefix + httpNonce)
    }

    /// The JSON fields that present a proof, which name the JWT in place of the key.
    package func fields(of proof: Proof) -> [String: String] {
        [jwt == nil ? "nkey" : "jwt": jwt ?? proof.key, "sig": proof.signature]
    }

    private func sign(text: String) throws -> Proof {
        let key = try Curve25519.Signing.PrivateKey(rawRepresentation: bytes)
        let signature = try key.signature(for: Array(text.utf8)).base64EncodedString()
        return (
            NKeyText.publicKey.encode(Array(key.publicKey.rawRepresentation)),
            signature.replacing("+", with: "-").replacing("/", with: "_").replacing("=", with: "")
        )
    }
}
