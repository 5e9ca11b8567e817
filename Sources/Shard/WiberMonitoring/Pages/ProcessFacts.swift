/// Figures about the process that the shard cannot measure itself, for `/varz`.
public struct ProcessFacts: Sendable {
    /// Resident memory, in bytes.
    public var memory: UInt64
    /// The CPU use since the process started, in percent of one core.
    public var cpu: Double
    /// The number of processors of the machine.
    public var cores: UInt64
    /// The maximum number of simultaneous clients that the process can accept.
    public var connectionsMax: UInt64
    /// The number of requests for each monitoring page.
    public var requests: [(path: String, count: UInt64)]
    /// The expiry of the client port's certificate, in RFC 3339; `nil` without TLS.
    public var clientCertificateExpiry: String?
    /// The expiry of the peer port's certificate, in RFC 3339; `nil` without TLS.
    public var peerCertificateExpiry: String?

    var cpuThousandths: UInt64 { UInt64(max(0, min(cpu, 1e6)) * 1_000) }

    /// Creates a set of figures from the host's measurements.
    public init(
        memory: UInt64,
        cpu: Double,
        cores: UInt64,
        connectionsMax: UInt64,
        requests: [(path: String, count: UInt64)]
    ) {
        self.memory = memory
        self.cpu = cpu
        self.cores = cores
        self.connectionsMax = connectionsMax
        self.requests = requests
    }
}
