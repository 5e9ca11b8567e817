/// The result of one seed, which a worker process prints as one line of JSON.
struct SeedOutcome: Codable, Sendable {
    var scenario: String
    var seed: UInt64
    /// A hash of everything that happened, in hexadecimal.
    var traceHash: String
    /// Each violated check, with its details.
    var violations: [String]
    /// Nanoseconds of simulated time.
    var simulated: UInt64
    var operations: Int
    var acknowledged: Int
    var faults: Int
    var leaderChanges: Int
    var refusals: Int
    var snapshots: Int
    var membershipChanges: Int

    enum CodingKeys: String, CodingKey {
        case scenario, seed, violations, simulated, operations, acknowledged, faults, refusals
        case snapshots
        case traceHash = "trace_hash"
        case leaderChanges = "leader_changes"
        case membershipChanges = "membership_changes"
    }
}
