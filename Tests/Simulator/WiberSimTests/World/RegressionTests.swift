import Foundation
import Testing
import WiberSim

@Suite("Seeds that once failed")
struct RegressionTests {
    /// A seed and the bug that it found.
    ///
    /// The seed may produce a different run now, because the simulator has changed.
    struct Regression: Sendable, CustomTestStringConvertible {
        let seed: UInt64
        var scenario = Scenario.swarm
        let name: String
        var testDescription: String { "\(scenario.rawValue) \(seed): \(name)" }
    }

    /// The newest come first.
    static let all = [
        Regression(seed: 4, scenario: .jobs, name: "a record answered for a later job with its ID"),
        Regression(seed: 40, scenario: .jobs, name: "a dead job's cancel followed a lost outcome"),
        Regression(
            seed: 17_995_561_161,
            scenario: .jobs,
            name: "the checker expected a job that ended at level 1 to have its own outcome"
        ),
        Regression(seed: 1_799_507_904, scenario: .spread, name: "a term counted before its sync"),
        Regression(seed: 40, scenario: .leaders, name: "a slow archive outlasted the timeout"),
        Regression(seed: 28, scenario: .failover, name: "a deleted position kept the log"),
        Regression(seed: 1_799_125_009, scenario: .failover, name: "acks preceded their deletions"),
        Regression(seed: 1_799_104_046, scenario: .sqs, name: "undone jobs changed their order"),
        Regression(seed: 1_799_101_729, scenario: .operations, name: "a rollup hid deletions"),
        Regression(seed: 1_799_101_721, scenario: .queues, name: "a dead letter was erased"),
        Regression(seed: 1_799_096_520, scenario: .scale, name: "topics were still being created"),
        Regression(seed: 1_799_096_470, scenario: .scale, name: "a read exceeded a turn's budget"),
        Regression(seed: 1_799_087_836, scenario: .scale, name: "a dead node kept its grace"),
        Regression(seed: 1_022, scenario: .redrives, name: "a new leader left a checkpoint due"),
        Regression(seed: 27, scenario: .redrives, name: "a position passed over a recalled job"),
        Regression(seed: 1_799_070_061, scenario: .sqs, name: "a deposed leader passed a purge on"),
        Regression(seed: 1, scenario: .sqs, name: "a forward to a dead leader held up the others"),
        Regression(seed: 3, scenario: .sqs, name: "an unconfirmed clock refused a signature"),
        Regression(seed: 244, scenario: .jobs, name: "a move came before an undone reservation"),
        Regression(seed: 229, scenario: .jobs, name: "one entry ended a lease and revived it"),
        Regression(seed: 95, scenario: .jobs, name: "an answer was stale by an uncommitted retry"),
        Regression(seed: 11, scenario: .jobs, name: "a job was reserved while it was rescheduled"),
        Regression(
            seed: 1_798_933_016,
            scenario: .jobs,
            name: "a spill of message IDs left its topic asleep"
        ),
        Regression(
            seed: 1_798_933_016,
            scenario: .index,
            name: "the checker gave a consumer too little time for its backlog"
        ),
        Regression(
            seed: 2005,
            scenario: .operations,
            name: "the simulator gave a topic a local limit of 0, which a restore refuses"
        ),
        Regression(
            seed: 2006,
            scenario: .operations,
            name: "the checker gave up on a replica that fetched tiny segments over a slow network"
        ),
        Regression(
            seed: 2010,
            scenario: .operations,
            name: "the checker took the remnant in a backup for its message"
        ),
        Regression(
            seed: 6_601_006,
            scenario: .http,
            name: "the checker did not record the deletions in the topic of an account"
        ),
        Regression(
            seed: 1,
            scenario: .users,
            name: "a client whose socket was full during its login was closed as a slow reader"
        ),
        Regression(
            seed: 1_798_857_049_002,
            scenario: .mixed,
            name: "a device moved to a node whose copy of a core message was still on its way"
        ),
        Regression(
            seed: 12,
            scenario: .consumers,
            name: "a pull was lost with a link while its paused leader counted as unknown"
        ),
        Regression(
            seed: 13,
            scenario: .damage,
            name: "the fault that loses the tail of a log left a WAL file in its middle"
        ),
        Regression(
            seed: 5_500_005,
            scenario: .consumers,
            name: "the checker counted a released reservation as a delivery"
        ),
        Regression(
            seed: 5_500_026,
            scenario: .queues,
            name: "the checker missed the progress among waiting messages"
        ),
        Regression(
            seed: 5_600_081,
            scenario: .queues,
            name: "a topic slept when a later flush synced its first closed segment"
        ),
        Regression(
            seed: 5_600_059,
            scenario: .queues,
            name: "a partial record stated a last delivery beyond its cursor"
        ),
        Regression(
            seed: 1_798_611_833_002,
            scenario: .queues,
            name: "the checker expected one dead letter even after the deduplication window"
        ),
        Regression(
            seed: 3,
            scenario: .relocations,
            name: "a restart after a snapshot left an erased message in the WAL"
        ),
        Regression(
            seed: 25,
            name: "messages that arrived during the last upload were never archived"
        ),
        Regression(
            seed: 1,
            scenario: .moves,
            name: "a leader repeated its archive entries without end"
        ),
        Regression(
            seed: 1_798_450_000_121,
            scenario: .consumers,
            name: "the checker missed the progress on subjects that an update had added"
        ),
        Regression(
            seed: 1_798_444_000_021,
            scenario: .consumers,
            name: "a new leader delivered a reserved message with 0 pending during its scan"
        ),
        Regression(
            seed: 1_798_397_936_144,
            scenario: .consumers,
            name: "a request for a read index was lost with its link"
        ),
        Regression(
            seed: 1_798_398_048_030,
            scenario: .queues,
            name: "an ordered consumer used its sequences again after a handover"
        ),
        Regression(
            seed: 500_014_316,
            scenario: .nodes,
            name: "an undiagnosed violation in an earlier version"
        ),
        Regression(
            seed: 500_014_299,
            scenario: .moves,
            name: "a second undiagnosed violation in an earlier version"
        ),
        Regression(
            seed: 600_100_084,
            scenario: .nodes,
            name: "a third undiagnosed violation in an earlier version"
        ),
        Regression(
            seed: 35,
            scenario: .removals,
            name: "a topic's statistics disagreed with its deletions"
        ),
        Regression(
            seed: 700_610_001,
            name:
                "after a full disk, the log waited for a file that only it could free"
        ),
        Regression(
            seed: 1_797_615_003_824,
            name: "the reference missed entries that a follower had verified before it attached"
        ),
        Regression(
            seed: 1_795_702_967_537,
            name: "a member that had not seen the cluster form could not vote for one that had"
        ),
        Regression(
            seed: 1_795_702_967_591,
            name: "the checker relied on a node whose new disk the cluster would refuse"
        ),
        Regression(
            seed: 1_795_702_968_164,
            name: "only the node with the shortest log knew that the cluster had formed"
        ),
        Regression(
            seed: 1_795_702_968_961,
            name: "two of three nodes had to elect a leader, and one had an empty log"
        ),
        Regression(
            seed: 1_795_727_419_638,
            name: "damage to the last write was injected into a truncated file"
        ),
        Regression(
            seed: 1_795_836_248_818,
            name: "a follower waited forever for the leader after their peer link was reset"
        ),
        Regression(
            seed: 14,
            scenario: .removals,
            name:
                "a group under repair could not rewrite a file with bodies from other replicas"
        ),
        Regression(
            seed: 1_795_846_391_416,
            name:
                "a temporary read error in a compressed file was treated as corruption"
        ),
        Regression(
            seed: 9_308,
            scenario: .removals,
            name:
                "a repair waited for a compressed segment that all other replicas had trimmed"
        ),
        Regression(
            seed: 40_680,
            scenario: .removals,
            name: "a group was recorded as intact although an earlier batch was lost"
        ),
        Regression(
            seed: 72_814,
            scenario: .absences,
            name: "a compressed segment that was lost while in use was not fetched again"
        ),
        Regression(
            seed: 187,
            scenario: .nodes,
            name: "a new node whose configuration listed only removed nodes refused its peers"
        ),
        Regression(
            seed: 140,
            scenario: .nodes,
            name: "a removed node was mistaken for its replacement of the same name"
        ),
        Regression(
            seed: 161,
            scenario: .nodes,
            name: "a topic could not leave a node because the target of the move was dead"
        ),
        Regression(
            seed: 246,
            scenario: .nodes,
            name: "a node could not leave while another one that should vote was dead"
        ),
        Regression(
            seed: 600_202_052,
            scenario: .nodes,
            name: "a node that had guessed its ID correctly was never registered"
        ),
        Regression(
            seed: 600_037_008,
            scenario: .turnover,
            name: "a read waited for a removed node, and blocked all other reads"
        ),
        Regression(
            seed: 16,
            scenario: .wipes,
            name: "a founder that had lost its disk was never registered again"
        ),
        Regression(
            seed: 11,
            scenario: .removals,
            name: "a purge was confirmed before a deletion that it relied on was committed"
        ),
        Regression(
            seed: 57,
            scenario: .nodes,
            name: "an uncommitted command was confirmed during a transfer of the meta leader"
        ),
        Regression(
            seed: 135,
            scenario: .turnover,
            name: "a node was registered with the ID of an earlier node of the same name"
        ),
        Regression(
            seed: 217,
            scenario: .turnover,
            name: "a node that had lost its meta log mistook replacements for the old nodes"
        ),
        Regression(
            seed: 57,
            scenario: .damage,
            name: "the checker missed a hard state that a crashing process had written"
        ),
        Regression(
            seed: 942,
            scenario: .damage,
            name: "the checker missed a log repair that finished just before a crash"
        ),
        Regression(
            seed: 1_169,
            scenario: .damage,
            name: "the checker relied on a replica that was out of service"
        ),
        Regression(
            seed: 1_629,
            scenario: .damage,
            name: "the checker expected a repaired log to have entries committed without it"
        ),
        Regression(
            seed: 402,
            scenario: .damage,
            name: "a write recreated a lost file as an empty one"
        ),
        Regression(
            seed: 632,
            scenario: .damage,
            name: "a misdirected sector hid the last batch of a log"
        ),
        Regression(
            seed: 28_005_227,
            name: "a segment that was lost after startup was never repaired, and blocked its topic"
        ),
        Regression(
            seed: 30_000_009,
            name: "a truncated log needed entries that all other replicas had trimmed"
        ),
        Regression(
            seed: 6_161,
            scenario: .moves,
            name: "a re-elected leader stored a forwarded publish ahead of one that it had refused"
        ),
        Regression(
            seed: 38_000_020,
            name: "the checker expected a leader to stay despite a requested transfer"
        ),
        Regression(
            seed: 96,
            scenario: .moves,
            name: "a node that rejoined a topic voted by an old configuration"
        ),
        Regression(
            seed: 196,
            scenario: .moves,
            name: "a restart applied an old placement decision to a newer replica"
        ),
        Regression(
            seed: 99,
            scenario: .moves,
            name: "a removed replica's files reappeared after a power cut"
        ),
        Regression(
            seed: 166,
            scenario: .moves,
            name: "a topic moved to nodes that were down, and a removed replica kept it"
        ),
        Regression(
            seed: 12,
            scenario: .moves,
            name: "the checker relied on nodes that a membership change had replaced"
        ),
        Regression(
            seed: 32,
            scenario: .absences,
            name: "a replica could neither repair trimmed entries nor install a snapshot"
        ),
        Regression(
            seed: 40_078,
            scenario: .absences,
            name: "the checker treated the term of a snapshot's entry as durable"
        ),
        Regression(
            seed: 60_057,
            scenario: .absences,
            name: "the checker did not know that a snapshot's write had raised the term"
        ),
        Regression(
            seed: 40_436,
            scenario: .absences,
            name: "the checker relied on a node that had never joined"
        ),
        Regression(
            seed: 445,
            scenario: .absences,
            name: "the checker treated an unreadable replica as intact"
        ),
        Regression(
            seed: 3_216,
            scenario: .absences,
            name: "an acknowledgement was lost, and the leader did not retry"
        ),
        Regression(
            seed: 30_000_052,
            scenario: .absences,
            name: "the checker expected messages that retention had deleted during the read"
        ),
        Regression(
            seed: 25_000_108,
            scenario: .restarts,
            name: "the checker expected a leader to stay although a node of its quorum stopped"
        ),
        Regression(
            seed: 201,
            scenario: .damage,
            name: "damage to unused bytes kept a node from starting"
        ),
        Regression(
            seed: 14_001_182,
            name: "the checker expected a quorum to have entries that its damaged replica had lost"
        ),
        Regression(
            seed: 15_000_136,
            name: "an acknowledgement arrived after the sender's disk was wiped"
        ),
        Regression(
            seed: 15_000_750,
            name: "a replica needed an entry that all other replicas had trimmed"
        ),
        Regression(
            seed: 3_001_262,
            name: "two slow-disk faults multiplied, and a job outlasted the run"
        ),
        Regression(
            seed: 3_001_795,
            name: "the reply to an earlier process's forward was matched to a new forward"
        ),
        Regression(
            seed: 7_000_403,
            name: "new publishes joined a refused batch, ahead of older ones in flight"
        ),
        Regression(
            seed: 600_402_306,
            name: "a segment was deleted before the name of its replacement was durable"
        ),
        Regression(
            seed: 473,
            scenario: .wipes,
            name: "a node opened topics with a store other than its registered one"
        ),
        Regression(
            seed: 1_797_640_926_187,
            name: "a node noticed its lost superblock during the liveness check"
        ),
        Regression(
            seed: 700_000_090,
            scenario: .turnover,
            name: "the checker waited for a topic that could not be placed"
        ),
        Regression(
            seed: 600_202_033,
            scenario: .nodes,
            name: "learners on a slow network never caught up with the clients"
        ),
        Regression(
            seed: 700_301_411,
            name: "a segment read error at startup was reported as a bug in the log"
        ),
        Regression(
            seed: 700_406_078,
            scenario: .nodes,
            name: "a topic was created on two nodes, one of which was permanently lost"
        ),
        Regression(
            seed: 700_440_070,
            scenario: .nodes,
            name: "a move waited forever for a target node that had died"
        ),
        Regression(
            seed: 41,
            name: "a node denied the existence of a topic that it had not learned of yet"
        ),
        Regression(
            seed: 700_827_057,
            scenario: .idleExpiry,
            name: "a forward clock jump deleted a recently used topic as idle"
        ),
        Regression(
            seed: 32,
            scenario: .operations,
            name: "a restore did not find a topic that was created through another node"
        ),
        Regression(
            seed: 29,
            scenario: .absences,
            name: "the checker was too strict with a leader whose votes a slow disk had delayed"
        ),
        Regression(
            seed: 702_001_078,
            scenario: .turnover,
            name: "a node denied the existence of a known topic because a new replica did"
        ),
        Regression(
            seed: 702_000_416,
            scenario: .wipes,
            name: "the simulator wiped one of the only two disks with the form entry"
        ),
        Regression(
            seed: 703_011_703,
            scenario: .absences,
            name: "the checker relied on a segment that was damaged just before healing"
        ),
        Regression(
            seed: 703_014_851,
            scenario: .absences,
            name: "the checker relied on a replica whose damage showed only on a read"
        ),
        Regression(
            seed: 711_014_010,
            name: "a second wipe let the checker forget what the first disk had acknowledged"
        ),
        Regression(
            seed: 711_052_661,
            name: "a node outside the quorum restarted, and masked a hung disk in the quorum"
        ),
        Regression(
            seed: 711_084_239,
            name: "a lost file that two processes had recreated had no durable name"
        ),
        Regression(
            seed: 717_000_123,
            scenario: .damage,
            name: "a suspect group kept a segment that only the page cache had"
        ),
        Regression(
            seed: 719_010_888,
            name: "the checker expected a long-silent leader to stay"
        ),
        Regression(
            seed: 719_013_917,
            name: "the checker expected a leader to stay before its peer links were open"
        ),
        Regression(
            seed: 719_056_485,
            name: "the checker expected a leader to stay although a voter was cut off"
        ),
        Regression(
            seed: 719_039_038,
            name: "a leader with a slow write transferred its leadership after healing"
        ),
        Regression(seed: 719_064_962, name: "a slow write outlasted the probes of a quorum"),
        Regression(seed: 719_074_211, name: "a slow write began just before the faults ended"),
        Regression(seed: 719_064_371, name: "a full disk left no block for the closing batch"),
        Regression(
            seed: 719_088_225,
            name: "bit rot in the last block of a full log was treated as a torn write"
        ),
        Regression(
            seed: 723_035_480,
            name: "a deposed leader found nothing to purge, and confirmed the purge"
        ),
        Regression(
            seed: 775,
            scenario: .absences,
            name: "a damaged log that ended just before a snapshot did not install it"
        ),
        Regression(
            seed: 726_000_073,
            scenario: .removals,
            name: "a trimmed file was mistaken for the log's lost first file"
        ),
        Regression(
            seed: 728_000_402,
            scenario: .turnover,
            name: "the simulator damaged two of three nodes, misled by a node that had not joined"
        ),
        Regression(
            seed: 728_000_743,
            scenario: .turnover,
            name: "the checker did not wait for a new replica whose fetches were throttled"
        ),
        Regression(
            seed: 728_000_149,
            scenario: .repairs,
            name: "a node counted as intact while a replica waited for a repair"
        ),
        Regression(
            seed: 728_000_551,
            scenario: .operations,
            name: "a deposed leader refused the next block of a restore"
        ),
        Regression(seed: 1_798_203_859_694, name: "a dial outlasted the probes of a quorum"),
    ]

    /// Most older seeds no longer produce the run that failed, so only `./dev soak` repeats them.
    static let selected =
        ProcessInfo.processInfo.environment["WIBER_SOAK"] == nil ? all.prefix(15) : all[...]

    @Test(arguments: selected)
    func `a seed that once failed now passes`(regression: Regression) {
        let report = Simulation.run(
            seed: regression.seed,
            SimulationOptions(regression.scenario)
        )
        #expect(report.violation == nil, "\(report.violation?.text ?? "")")
    }
}
