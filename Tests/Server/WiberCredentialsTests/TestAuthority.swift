import Crypto
import Foundation
import SwiftASN1
import X509

/// A certificate with its key, and with the certificates above it.
struct TestAuthority {
    enum KeyType: CaseIterable {
        case p256, p384, p521, ed25519

        func generate() -> Certificate.PrivateKey {
            switch self {
            case .p256: Certificate.PrivateKey(P256.Signing.PrivateKey())
            case .p384: Certificate.PrivateKey(P384.Signing.PrivateKey())
            case .p521: Certificate.PrivateKey(P521.Signing.PrivateKey())
            case .ed25519: Certificate.PrivateKey(Curve25519.Signing.PrivateKey())
            }
        }
    }

    let key: Certificate.PrivateKey
    let chain: [Certificate]

    /// Issues a certificate that is valid during `hours`, counted from now; a root without `issuer`.
    ///
    /// A holder that is no authority is the node n1 at `localhost`.
    init(
        _ name: String,
        by issuer: TestAuthority? = nil,
        isAuthority: Bool = true,
        type: KeyType = .p256,
        hours: ClosedRange<Double> = -1...1,
        usages: [ExtendedKeyUsage.Usage] = []
    ) throws {
        let key = type.generate()
        let subject = try DistinguishedName { CommonName(name) }
        let names: [GeneralName] = [
            .dnsName("localhost"), .uniformResourceIdentifier("wiber://cluster/c/node/n1"),
        ]
        let certificate = try Certificate(
            version: .v3,
            serialNumber: Certificate.SerialNumber(),
            publicKey: key.publicKey,
            notValidBefore: .now + hours.lowerBound * 3_600,
            notValidAfter: .now + hours.upperBound * 3_600,
            issuer: issuer?.chain[0].subject ?? subject,
            subject: subject,
            extensions: Certificate.Extensions {
                if isAuthority {
                    Critical(BasicConstraints.isCertificateAuthority(maxPathLength: nil))
                } else {
                    Critical(BasicConstraints.notCertificateAuthority)
                    SubjectAlternativeNames(names)
                }
                if !usages.isEmpty { try ExtendedKeyUsage(usages) }
            },
            issuerPrivateKey: issuer?.key ?? key
        )
        self.key = key
        chain = [certificate] + (issuer?.chain ?? [])
    }

    func issue(
        type: KeyType = .p256,
        hours: ClosedRange<Double> = -1...1,
        usages: [ExtendedKeyUsage.Usage] = []
    ) throws -> TestAuthority {
        try Self("app", by: self, isAuthority: false, type: type, hours: hours, usages: usages)
    }

    /// Writes `<stem>.pem` with the whole chain, `<stem>.ca` with the first certificate alone, and
    /// `<stem>.key`.
    func write(to stem: String) throws {
        let blocks = try chain.map { try $0.serializeAsPEM().pemString + "\n" }
        let files = [
            "pem": blocks.joined(), "ca": blocks[0], "key": try key.serializeAsPEM().pemString,
        ]
        for (suffix, text) in files {
            try Data(text.utf8).write(to: URL(filePath: "\(stem).\(suffix)"))
        }
    }
}
