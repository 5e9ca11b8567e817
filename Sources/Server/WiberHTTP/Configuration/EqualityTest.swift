import Crypto
import Foundation
import WiberManagementAPI

/// One node's side of a test that tells whether two nodes have equal digests, and hides them.
///
/// It is Diffie-Hellman with the digest as the base point (Huberman, Franklin and Hogg, 1999). The
/// asking node sends `a·P`. The other node returns `b·Q` and `b·a·P`, which equals `a·b·Q` only if
/// `P` is `Q`. Each instance has a new key, so a recorded exchange cannot confirm a guess.
struct EqualityTest {
    private let key = Curve25519.KeyAgreement.PrivateKey()
    private let digests: [String: [UInt8]]

    /// Takes the SHA-256 of each section.
    init(_ digests: [String: [UInt8]]) { self.digests = digests }

    /// The first message, of the form `SECTION:POINT,SECTION:POINT`.
    var challenge: String {
        digests.map { "\($0.key):\(multiply(Data($0.value)))" }.joined(separator: ",")
    }

    /// Answers once for each section that both nodes have.
    func proofs(for challenge: String) -> [ConfigurationPart.Proof] {
        let entries = challenge.split(separator: ",")
        return digests.compactMap { section, digest -> ConfigurationPart.Proof? in
            guard let entry = entries.first(where: { $0.hasPrefix(section + ":") }) else {
                return nil
            }
            return ConfigurationPart.Proof(
                section: section,
                own: multiply(Data(digest)),
                echoed: multiply(Data(base64Encoded: String(entry.dropFirst(section.count + 1))))
            )
        }
    }

    /// Whether each section that both nodes have is equal.
    func verdicts(from proofs: [ConfigurationPart.Proof]) -> [String: Bool] {
        var verdicts: [String: Bool] = [:]
        for section in digests.keys {
            guard let proof = proofs.first(where: { $0.section == section }) else { continue }
            let product = multiply(Data(base64Encoded: proof.own))
            verdicts[section] = !product.isEmpty && product == proof.echoed
        }
        return verdicts
    }

    /// Returns an empty text for an invalid point.
    private func multiply(_ bytes: Data?) -> String {
        guard let bytes, bytes.count == 32,
            let point = try? Curve25519.KeyAgreement.PublicKey(rawRepresentation: bytes),
            let product = try? key.sharedSecretFromKeyAgreement(with: point)
        else { return "" }
        return product.withUnsafeBytes { Data($0).base64EncodedString() }
    }
}
