import Crypto
import Foundation
package import WiberAuth
import WiberBase
import WiberNATSProtocol

/// A user's Ed25519 key, in the text form of NKeys.
package struct NKeyPair {
    /// The private half, which starts with `SU`.
    package let seed: Secret
    /// The half for the configuration file, which starts with `U`.
    package let publicKey: String

    /// Generates a random key.
    package init() { self.init(Curve25519.Signing.PrivateKey()) }

    /// Derives the public key, and returns `nil` if the seed is invalid.
    package init?(seed: Secret) {
        guard let bytes = NKeyText.seed.decode(seed.revealed.text),
            let key = try? Curve25519.Signing.PrivateKey(rawRepresentation: bytes)
        else { return nil }
        self.init(key)
    }

    private init(_ key: Curve25519.Signing.PrivateKey) {
        seed = Secret(NKeyText.seed.encode(Array(key.rawRepresentation)))
        publicKey = NKeyText.publicKey.encode(Array(key.publicKey.rawRepresentation))
    }
}
