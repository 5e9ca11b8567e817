import Foundation
import WiberAuth
import WiberCredentials
import WiberMonitoring
import WiberNIO

extension ProcessFacts {
    /// Measures this process.
    init(of host: ShardHost, _ requests: RequestCounts) {
        func expiry(of port: TLSSettings.PortName) -> String? {
            host.tls.certificates.first {
                $0.expiry.kind == .own && $0.expiry.ports.contains(port)
            }?.notAfterText
        }
        let use = ProcessMetrics.use
        self.init(
            memory: use.memory,
            cpu: use.cpu,
            cores: UInt64(ProcessInfo.processInfo.activeProcessorCount),
            connectionsMax: UInt64(host.clientsMax),
            requests: requests.all
        )
        clientCertificateExpiry = expiry(of: .clients)
        peerCertificateExpiry = expiry(of: .peers)
    }
}
