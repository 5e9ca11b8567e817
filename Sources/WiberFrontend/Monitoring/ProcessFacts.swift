/// What the process knows of itself that the shard does not.
public struct ProcessFacts: Sendable {
    /// Resident memory, in bytes.
    public var memory: UInt64
    /// The share of one core since the start, in percent.
    public var cpu: Double
    /// The machine's processors.
    public var cores: UInt64
    /// The most clients at a time.
    public var connectionsMax: UInt64
    /// How often each monitoring page was asked for.
    public var requests: [(path: String, count: UInt64)]

    /// What is known.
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
