import Glibc
import Logging
import Synchronization
import WiberAuth
import WiberBase
import WiberCredentials
import WiberNIO
import WiberShardContext

/// Reports the expiry of a node's certificates to the log, the metrics and the other nodes.
final class CertificateWatch: Sendable {
    private let host: ShardHost
    private let logger: Logger
    private let reminders = Mutex(ExpiryReminders([]))

    init(host: ShardHost, logger: Logger) {
        self.host = host
        self.logger = logger
    }

    var metrics: [Metric] {
        host.tls.certificates.flatMap { certificate in
            certificate.expiry.ports.map { port in
                Metric(
                    name: "wiber_tls_certificate_expiry_timestamp_seconds",
                    help: "Time at which a certificate expires, in seconds since the Unix epoch.",
                    kind: .gauge,
                    labels: [
                        ("port", port.rawValue), ("kind", certificate.expiry.kind.rawValue),
                        ("subject", certificate.subject), ("serial", certificate.serial),
                    ],
                    value: Double(certificate.notAfter)
                )
            }
        }
    }

    /// Reports the certificates that were just loaded, which the shard must be running for.
    func didLoad() {
        let certificates = host.tls.certificates
        guard let first = certificates.first else { return }
        host.announce(first.expiry)
        reminders.withLock { $0 = ExpiryReminders(certificates) }
        logDue()
    }

    /// Logs reminders until the task is cancelled.
    func run() async {
        // One long sleep would miss a reload, and a step of the wall clock.
        while host.tls.isEnabled, (try? await Task.sleep(for: .seconds(1))) != nil { logDue() }
    }

    private func logDue() {
        for (certificate, state) in reminders.withLock({ $0.takeDue(at: time(nil)) }) {
            let metadata: Logger.Metadata = [
                "not_after": "\(certificate.notAfterText)", "file": "\(certificate.file)",
                "subject": "\(certificate.subject)",
                "ports": "\(certificate.expiry.ports.map(\.rawValue).joined(separator: ","))",
            ]
            switch state {
            case .ok: logger.info("certificate expiry", metadata: metadata)
            case .expiring:
                logger.warning(
                    "certificate expires soon: replace it, and reload the node",
                    metadata: metadata
                )
            case .expired:
                logger.error(
                    "certificate has expired: replace it, and reload the node",
                    metadata: metadata
                )
            }
        }
    }
}

/// Decides when the log mentions a certificate.
///
/// At first, it mentions the certificate that expires first in each file. It mentions any
/// certificate daily from 30 days before its expiry, and also hourly on the last day.
struct ExpiryReminders {
    private static let hour = 3_600
    private static let day = 86_400

    private let certificates: [LoadedCertificate]
    /// For each certificate, the end of the period of its last reminder, in seconds left.
    private var reminded: [Int?]
    private var mentionedFiles: Set<String> = []

    /// `certificates` are in the order of expiry.
    init(_ certificates: [LoadedCertificate]) {
        self.certificates = certificates
        reminded = certificates.map { _ in nil }
    }

    /// Returns the certificates to log at `now`, in seconds since 1970.
    mutating func takeDue(at now: Int) -> [(LoadedCertificate, CertificateExpiry.State)] {
        let time = Timestamp(rawValue: UInt64(clamping: now) &* 1_000_000_000)
        var due: [(LoadedCertificate, CertificateExpiry.State)] = []
        for (index, certificate) in certificates.enumerated() {
            let state = certificate.expiry.state(at: time)
            let period = state == .ok ? nil : Self.period(left: certificate.notAfter - now)
            let isFirst = mentionedFiles.insert(certificate.file).inserted
            if isFirst || period != reminded[index] { due.append((certificate, state)) }
            reminded[index] = period
        }
        return due
    }

    private static func period(left: Int) -> Int {
        guard left > 0 else { return (left / day - 1) * day }
        let length = left > day ? day : hour
        return (left - 1) / length * length
    }
}
