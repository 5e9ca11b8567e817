import NIOCore
import WiberAuth
import WiberBase
import WiberCredentials
import WiberShardContext

/// The state that the TLS connections of one origin share.
///
/// Confined to one event loop.
final class TLSPort {
    /// The period in which each reason for a failure is logged once.
    private static let logPeriod = TimeAmount.seconds(10)
    private static let linesPerPeriodMax = 16
    /// Nodes get as long for a handshake as for their HELLO.
    private static let peerTimeoutMin = TimeAmount.seconds(5)

    let contexts: TLSContexts
    let handshakes: HandshakeScheduler
    /// The time limit of a handshake.
    let timeout: TimeAmount
    private let trace: (TraceEvent) -> Void
    private var failures: UInt64 = 0
    private var logged: Set<[String]> = []
    private var periodEnd = NIODeadline.distantPast

    /// Fails if the port uses no TLS; `timeout` replaces the one in the TLS settings.
    init?(
        _ name: TLSSettings.PortName,
        _ contexts: TLSContexts,
        timeout: Instant.Span? = nil,
        loop: any EventLoop,
        oneOf loopCount: Int = 1,
        trace: @escaping (TraceEvent) -> Void
    ) {
        let settings = contexts.settings
        guard settings[name] != nil else { return nil }
        self.contexts = contexts
        self.trace = trace
        handshakes = HandshakeScheduler(loop: loop, oneOf: loopCount)
        let span = timeout ?? settings.timeout
        let configured = TimeAmount.nanoseconds(Int64(clamping: span.nanoseconds))
        self.timeout = name == .peers ? max(configured, Self.peerTimeoutMin) : configured
    }

    /// Counts a failure, and logs it unless the same reason was logged recently.
    func report(_ reason: String, of gate: TLSGate) {
        failures += 1
        if periodEnd <= .now() { (logged, periodEnd) = ([], .now() + Self.logPeriod) }
        let side =
            switch gate.role {
            case .client: ("port", "client")
            case .webSocket: ("port", "websocket")
            case .mqtt: ("port", "mqtt")
            case .app: ("port", "app")
            case .leaf: ("port", "leafnodes")
            case .peer: ("port", "peer")
            case .dialed(let node): ("node", node)
            }
        guard logged.count < Self.linesPerPeriodMax, logged.insert([side.1, reason]).inserted else {
            return
        }
        let facts = [
            side, ("address", gate.source), ("why", reason), ("failed_so_far", "\(failures)"),
        ]
        trace(TraceEvent(level: .warning, message: "TLS connection failed", metadata: facts))
    }
}
