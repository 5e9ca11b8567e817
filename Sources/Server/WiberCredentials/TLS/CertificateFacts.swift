import Foundation
import NIOSSL
import SwiftASN1
import WiberAuth
import WiberBase
import X509

/// Reads the names and the validity period of a certificate, without verifying it.
struct CertificateFacts {
    /// The short names of RFC 4514 §3.
    private static let shortNames: [ASN1ObjectIdentifier: String] = [
        .RDNAttributeType.commonName: "CN", .RDNAttributeType.localityName: "L",
        .RDNAttributeType.stateOrProvinceName: "ST", .RDNAttributeType.organizationName: "O",
        .RDNAttributeType.organizationalUnitName: "OU", .RDNAttributeType.countryName: "C",
        .RDNAttributeType.streetAddress: "STREET", .RDNAttributeType.domainComponent: "DC",
        [0, 9, 2342, 19_200_300, 100, 1, 1]: "UID",
    ]

    private let certificate: Certificate

    init(parsed certificate: Certificate) { self.certificate = certificate }

    /// Fails for a certificate that is not strict DER or that uses an unusual algorithm.
    init?(_ certificate: NIOSSLCertificate) {
        guard let parsed = try? Certificate(derEncoded: certificate.toDERBytes()) else {
            return nil
        }
        self.certificate = parsed
    }

    /// The end of a sentence about the certificate, or `nil` if it is valid now.
    var validityProblem: String? {
        let (start, end) = (certificate.notValidBefore, certificate.notValidAfter)
        if end < .now { return "expired at \(end.ISO8601Format())" }
        return start > .now ? "is not valid before \(start.ISO8601Format())" : nil
    }

    /// The certificate in PEM.
    var pem: String? { (try? certificate.serializeAsPEM().pemString).map { $0 + "\n" } }

    /// The subject, for people to read.
    var subjectText: String { "\(certificate.subject)" }

    /// Whether the extended key usage allows both ends of a TLS connection.
    var servesBothEnds: Bool {
        guard let usages = try? certificate.extensions.extendedKeyUsage else { return true }
        return usages.contains(.serverAuth) && usages.contains(.clientAuth)
    }

    /// The subject alternative names, and then the subject.
    var names: [CertificateName] {
        let alternatives = try? certificate.extensions.subjectAlternativeNames
        let names = (alternatives ?? SubjectAlternativeNames()).compactMap {
            name -> CertificateName? in
            switch name {
            case .dnsName(let text): .host(text)
            case .rfc822Name(let text): .email(ByteString(text))
            case .uniformResourceIdentifier(let text): .uri(ByteString(text))
            default: nil
            }
        }
        return names + (subject.map { [$0] } ?? [])
    }

    /// Whether an alternative name matches a host name or an IP address (RFC 6125 §6.4).
    func covers(_ host: String) -> Bool {
        let alternatives = try? certificate.extensions.subjectAlternativeNames
        var address = [UInt8](repeating: 0, count: host.contains(":") ? 16 : 4)
        let isAddress = inet_pton(address.count == 4 ? AF_INET : AF_INET6, host, &address) == 1
        let labels = host.lowercased().split(separator: ".")
        return (alternatives ?? SubjectAlternativeNames()).contains { name in
            if case .ipAddress(let own) = name { return isAddress && own.bytes == address[...] }
            guard case .dnsName(let text) = name, !isAddress else { return false }
            let own = text.lowercased().split(separator: ".")
            return own == labels || own.first == "*" && own.dropFirst() == labels.dropFirst()
        }
    }

    /// `nil` if an attribute is not text, because the rest alone could match another user.
    private var subject: CertificateName? {
        var parts: [Set<CertificateName.Attribute>] = []
        for name in certificate.subject.reversed() {
            var attributes: Set<CertificateName.Attribute> = []
            for attribute in name {
                guard let value = String(attribute.value) else { return nil }
                let type = Self.shortNames[attribute.type] ?? "\(attribute.type)"
                attributes.insert(CertificateName.Attribute(type: type, value: value))
            }
            parts.append(attributes)
        }
        return parts.isEmpty ? nil : .subject(parts)
    }
}
