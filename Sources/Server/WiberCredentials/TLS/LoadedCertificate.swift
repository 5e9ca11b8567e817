import Foundation
import NIOSSL
public import WiberAuth

/// A certificate that a node presents or trusts, as monitoring shows it.
public struct LoadedCertificate: Equatable, Sendable {
    /// The path of the PEM file.
    public let file: String
    /// The subject in the form of RFC 4514, or empty if it cannot be parsed.
    public let subject: String
    /// The serial number, in hexadecimal.
    public let serial: String
    /// The end of the validity period, in seconds since 1970.
    public let notAfter: Int
    /// The end of the validity period, with the certificate's use.
    public private(set) var expiry: CertificateExpiry

    /// Creates a description.
    public init(
        file: String,
        subject: String,
        serial: String,
        notAfter: Int,
        kind: CertificateExpiry.Kind
    ) {
        self.file = file
        self.subject = subject
        self.serial = serial
        self.notAfter = notAfter
        expiry = CertificateExpiry(seconds: notAfter, kind: kind, ports: [])
    }

    /// ``notAfter`` in the form `2027-01-31T12:00:00Z`.
    public var notAfterText: String {
        Date(timeIntervalSince1970: Double(notAfter)).ISO8601Format()
    }

    /// Lists each certificate once for each file that has it, in the order of expiry.
    static func all(in ports: [TLSSettings.PortName: PortFiles]) -> [LoadedCertificate] {
        var all: [LoadedCertificate] = []
        var positions: [[String]: Int] = [:]
        for name in TLSSettings.PortName.allCases {
            for found in ports[name].map(Self.certificates) ?? [] {
                let key = [found.file, found.expiry.kind.rawValue, found.subject, found.serial]
                let position = positions[key] ?? all.count
                if position == all.count { all.append(found) }
                positions[key] = position
                if all[position].expiry.ports.last != name {
                    all[position].expiry.ports.append(name)
                }
            }
        }
        return all.sorted { $0.notAfter < $1.notAfter }
    }

    private static func certificates(in files: PortFiles) -> [LoadedCertificate] {
        func describe(
            _ certificate: NIOSSLCertificate,
            _ file: String,
            _ kind: CertificateExpiry.Kind
        ) -> LoadedCertificate {
            LoadedCertificate(
                file: file,
                subject: CertificateFacts(certificate)?.subjectText ?? "",
                serial: certificate.serialNumber.map { String(format: "%02X", $0) }.joined(),
                notAfter: certificate.notValidAfter,
                kind: kind
            )
        }
        let chain = files.chain.enumerated().map {
            describe($1, files.port.certificateFile, $0 == 0 ? .own : .chain)
        }
        return chain
            + files.authorities.map { describe($0, files.port.authorityFile ?? "", .authority) }
    }
}
