import Foundation
import NIOCore
import SwiftASN1
import X509

/// A directory with a certificate authority and the certificates that it has issued.
///
/// Each holder has the files `<name>.pem` and `<name>.key`. A key is never replaced.
public struct CertificateDirectory {
    /// The result for one certificate.
    public enum Outcome: String, Sendable {
        /// The certificate is new.
        case created
        /// The certificate was issued again for the same key.
        case renewed
        /// The existing certificate still fits.
        case kept
    }

    /// The name of the authority's files.
    public static let authorityName = "ca"
    /// The lifetime of a new authority.
    public static let authorityDays = 3_650

    /// The lifetime of new certificates, which ends with the authority's at the latest.
    private let days: Int
    /// Whether to issue existing certificates again.
    private let renews: Bool
    /// Whether the authority is new.
    public let authorityOutcome: Outcome
    private let path: String
    private let authority: Certificate
    private let authorityKey: Certificate.PrivateKey

    /// Opens a directory, and creates it and the authority if they are missing.
    public init(path: String, days: Int, renews: Bool) throws {
        self.path = path
        self.days = days
        self.renews = renews
        do {
            try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
        } catch {
            throw CertificateProblem("Cannot create the directory \(path). Use another `--out`.")
        }
        let files = try KeyPairFiles(path + "/" + Self.authorityName)
        authorityKey = files.key
        authorityOutcome = files.certificate == nil ? .created : .kept
        authority = try files.certificate ?? Self.makeAuthority(files.key)
        if files.certificate == nil { try files.write(authority) }
        if let problem = CertificateFacts(parsed: authority).validityProblem {
            throw CertificateProblem(
                "The authority in \(files.certificatePath) \(problem). Use another `--out`."
            )
        }
    }

    /// Issues a node's certificate for the DNS names and IP addresses in `hosts`.
    public func issue(node: NodeIdentity, hosts: [String]) throws -> Outcome {
        let subject = try DistinguishedName {
            OrganizationalUnitName("Wiber nodes")
            CommonName(node.node)
        }
        let names = Set(hosts).sorted().map(Self.name) + [.uniformResourceIdentifier(node.uri)]
        return try issue(node.node, subject, names, usages: [.serverAuth, .clientAuth])
    }

    /// Issues a client's certificate with the subject `CN=<client>`.
    public func issue(client: String) throws -> Outcome {
        try issue(client, DistinguishedName { CommonName(client) }, [], usages: [.clientAuth])
    }

    private func issue(
        _ name: String,
        _ subject: DistinguishedName,
        _ names: [GeneralName],
        usages: [ExtendedKeyUsage.Usage]
    ) throws -> Outcome {
        let files = try KeyPairFiles(path + "/" + name)
        if let old = files.certificate {
            // Renewing must not turn a client's key into a node's key.
            guard old.subject == subject else {
                throw CertificateProblem(
                    "\(files.certificatePath) belongs to \(old.subject), not to \(subject). Use"
                        + " another name, or remove this file and its key."
                )
            }
            if !renews {
                try requireCurrent(old, names, files.certificatePath)
                return .kept
            }
        }
        let authorityID = try authority.extensions.subjectKeyIdentifier?.keyIdentifier
        let extensions = try Certificate.Extensions {
            Critical(BasicConstraints.notCertificateAuthority)
            Critical(KeyUsage(digitalSignature: true))
            try ExtendedKeyUsage(usages)
            SubjectKeyIdentifier(hash: files.key.publicKey)
            if let authorityID { AuthorityKeyIdentifier(keyIdentifier: authorityID) }
            if !names.isEmpty { SubjectAlternativeNames(names) }
        }
        let certificate = try Certificate(
            version: .v3,
            serialNumber: Certificate.SerialNumber(),
            publicKey: files.key.publicKey,
            notValidBefore: Self.start,
            notValidAfter: min(Self.date(inDays: days), authority.notValidAfter),
            issuer: authority.subject,
            subject: subject,
            extensions: extensions,
            issuerPrivateKey: authorityKey
        )
        try files.write(certificate)
        return files.certificate == nil ? .created : .renewed
    }

    private func requireCurrent(_ old: Certificate, _ names: [GeneralName], _ path: String) throws {
        var problem = CertificateFacts(parsed: old).validityProblem
        let oldNames = try old.extensions.subjectAlternativeNames ?? SubjectAlternativeNames()
        if !Set(names).isSubset(of: oldNames) { problem = "is for other hosts or another cluster" }
        if !authority.publicKey.isValidSignature(old.signature, for: old) {
            problem = "is from another authority"
        }
        guard let problem else { return }
        throw CertificateProblem(
            "The certificate in \(path) \(problem). Add --renew to replace it."
        )
    }

    private static func makeAuthority(_ key: Certificate.PrivateKey) throws -> Certificate {
        let identifier = SubjectKeyIdentifier(hash: key.publicKey)
        // Two authorities share a file during a rotation, so their names should differ.
        let suffix = identifier.keyIdentifier.prefix(4).map { String(format: "%02x", $0) }.joined()
        let name = try DistinguishedName { CommonName("Wiber authority \(suffix)") }
        return try Certificate(
            version: .v3,
            serialNumber: Certificate.SerialNumber(),
            publicKey: key.publicKey,
            notValidBefore: start,
            notValidAfter: date(inDays: authorityDays),
            issuer: name,
            subject: name,
            extensions: Certificate.Extensions {
                Critical(BasicConstraints.isCertificateAuthority(maxPathLength: 0))
                Critical(KeyUsage(keyCertSign: true, cRLSign: true))
                identifier
            },
            issuerPrivateKey: key
        )
    }

    /// A day ago, for machines whose clock is behind.
    private static var start: Date { date(inDays: -1) }

    private static func date(inDays days: Int) -> Date { .now + Double(days) * 86_400 }

    private static func name(of host: String) -> GeneralName {
        let bytes: [UInt8]
        switch try? SocketAddress(ipAddress: host, port: 0) {
        case .v4(let ip)?: bytes = withUnsafeBytes(of: ip.address.sin_addr) { Array($0) }
        case .v6(let ip)?: bytes = withUnsafeBytes(of: ip.address.sin6_addr) { Array($0) }
        case .unixDomainSocket?, nil:
            return .dnsName(host.lowercased().split(separator: ".").joined(separator: "."))
        }
        return .ipAddress(ASN1OctetString(contentBytes: bytes[...]))
    }
}
