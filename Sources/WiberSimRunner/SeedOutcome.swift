/// The result of one seed, which a worker process prints as one line of JSON.
package struct SeedOutcome: Codable, Sendable {
    package var seed: UInt64
    /// A hash of everything that happened, in hexadecimal.
    package var traceHash: String
    /// Each violated check, with its details.
    package var violations: [String]
    /// Nanoseconds of simulated time.
    package var simulated: UInt64
    package var operations: Int
    package var acknowledged: Int
    package var faults: Int
    package var leaderChanges: Int
    package var refusals: Int
    package var snapshots: Int
    package var membershipChanges: Int

    enum CodingKeys: String, CodingKey {
        case seed, violations, simulated, operations, acknowledged, faults, refusals, snapshots
        case traceHash = "trace_hash"
        case leaderChanges = "leader_changes"
        case membershipChanges = "membership_changes"
    }
}
