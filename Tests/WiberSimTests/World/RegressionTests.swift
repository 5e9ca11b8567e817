import Testing
import WiberSim

@Suite("Seeds that once failed")
struct RegressionTests {
    /// A seed, and what was wrong; since the simulator has changed, it may tell another story now.
    struct Regression: Sendable, CustomTestStringConvertible {
        let seed: UInt64
        var scenario = Scenario.swarm
        let name: String
        var testDescription: String { "\(scenario) \(seed): \(name)" }
    }

    static let all = [
        Regression(
            seed: 500_014_316,
            scenario: .nodes,
            name: "a violation of the old code that nobody looked into by itself"
        ),
        Regression(seed: 500_014_299, scenario: .moves, name: "another one of that day"),
        Regression(seed: 600_100_084, scenario: .nodes, name: "one of the next day"),
        Regression(
            seed: 35,
            scenario: .removals,
            name: "what was removed and what the topic counted did not agree"
        ),
        Regression(
            seed: 700_610_001,
            name:
                "once a disk had been full, the log waited for a file that only it could make free"
        ),
        Regression(
            seed: 1_797_615_003_824,
            name: "the reference did not know what a follower had verified before it was followed"
        ),
        Regression(
            seed: 1_795_702_967_537,
            name: "a member that had not heard of its cluster could not vote for one that had"
        ),
        Regression(
            seed: 1_795_702_967_591,
            name: "the checker counted on a node whose new disk the cluster had yet to refuse"
        ),
        Regression(
            seed: 1_795_702_968_164,
            name: "only the node with the shortest log knew that the cluster had formed"
        ),
        Regression(
            seed: 1_795_702_968_961,
            name: "two of three had to elect, one of them without an entry"
        ),
        Regression(
            seed: 1_795_727_419_638,
            name: "damage of what was written last met a file that had lost its end"
        ),
        Regression(
            seed: 1_795_836_248_818,
            name: "a follower whose lane to the leader was reset waited in vain for its word"
        ),
        Regression(
            seed: 14,
            scenario: .removals,
            name:
                "a group that was not in use yet could not write a file anew with bodies of others"
        ),
        Regression(
            seed: 1_795_846_391_416,
            name:
                "a compressed file that could not be read for a moment was taken for a damaged one"
        ),
        Regression(
            seed: 9_308,
            scenario: .removals,
            name:
                "a compressed segment that was damaged, and that the others had trimmed, was waited for"
        ),
        Regression(
            seed: 40_680,
            scenario: .removals,
            name: "a group's word that it is whole was believed although a batch before it was lost"
        ),
        Regression(
            seed: 72_814,
            scenario: .absences,
            name: "a compressed segment that had gone while it was in use was not fetched again"
        ),
        Regression(
            seed: 187,
            scenario: .nodes,
            name: "a new node whose file had only nodes that are gone refused those that called it"
        ),
        Regression(
            seed: 140,
            scenario: .nodes,
            name: "a removed node was taken for the one that replaced it, of the same name"
        ),
        Regression(
            seed: 161,
            scenario: .nodes,
            name: "a topic could not leave a node for one that was dead"
        ),
        Regression(
            seed: 246,
            scenario: .nodes,
            name: "a node could not leave while another one that should vote was dead"
        ),
        Regression(
            seed: 600_202_052,
            scenario: .nodes,
            name: "a node that had guessed its number right was never entered"
        ),
        Regression(
            seed: 600_037_008,
            scenario: .turnover,
            name: "a read waited for a node that had left, and with it all others"
        ),
        Regression(
            seed: 16,
            scenario: .wipes,
            name: "a founder that had lost its disk was never entered again"
        ),
        Regression(
            seed: 11,
            scenario: .removals,
            name: "a purge was done before a removal was committed that it counted on"
        ),
        Regression(
            seed: 57,
            scenario: .nodes,
            name: "a command was said to be done while the leader of meta handed over, and was not"
        ),
        Regression(
            seed: 135,
            scenario: .turnover,
            name: "a node was entered by the number of another that had its name before"
        ),
        Regression(
            seed: 217,
            scenario: .turnover,
            name: "a node that had lost its meta log took those who replaced others for them"
        ),
        Regression(
            seed: 57,
            scenario: .damage,
            name: "the checker did not know a hard state that a dying process had written"
        ),
        Regression(
            seed: 942,
            scenario: .damage,
            name: "the checker did not see that a log had been healed before the process ended"
        ),
        Regression(
            seed: 1_169,
            scenario: .damage,
            name: "the checker counted on a replica that was not in use"
        ),
        Regression(
            seed: 1_629,
            scenario: .damage,
            name: "the checker asked a repaired log for what others had committed without it"
        ),
        Regression(
            seed: 402,
            scenario: .damage,
            name: "a file that was gone came back by a write, as an empty one"
        ),
        Regression(
            seed: 632,
            scenario: .damage,
            name: "a sector in two places hid the last batch of a log"
        ),
        Regression(
            seed: 28_005_227,
            name: "a segment file that went after the start was never repaired, nor its topic used"
        ),
        Regression(
            seed: 30_000_009,
            name: "what followed a log that had lost its end was in no other log any more"
        ),
        Regression(
            seed: 6_161,
            scenario: .moves,
            name: "a leader that led again stored a forwarded publish before one it had sent back"
        ),
        Regression(
            seed: 38_000_020,
            name: "the checker wanted a leader kept that somebody had asked to hand over"
        ),
        Regression(
            seed: 96,
            scenario: .moves,
            name: "a node that came back to a topic voted by a configuration of before"
        ),
        Regression(
            seed: 196,
            scenario: .moves,
            name: "a start carried out an old decision against a replica of a later one"
        ),
        Regression(
            seed: 99,
            scenario: .moves,
            name: "a replica's files came back with the power, after it had left"
        ),
        Regression(
            seed: 166,
            scenario: .moves,
            name: "a topic was given to nodes that were down, and one that had left held it on"
        ),
        Regression(
            seed: 12,
            scenario: .moves,
            name: "the checker counted on nodes that a change of members had left for others"
        ),
        Regression(
            seed: 32,
            scenario: .absences,
            name: "a replica could not read what had left all other logs, nor take what was left"
        ),
        Regression(
            seed: 40_078,
            scenario: .absences,
            name: "the checker took a term for durable that a snapshot's entry had brought"
        ),
        Regression(
            seed: 60_057,
            scenario: .absences,
            name: "the checker did not know that a snapshot's write had raised the term"
        ),
        Regression(
            seed: 40_436,
            scenario: .absences,
            name: "the checker counted on a node that had never joined"
        ),
        Regression(
            seed: 445,
            scenario: .absences,
            name: "the checker took a replica for whole that could not be read"
        ),
        Regression(
            seed: 3_216,
            scenario: .absences,
            name: "word of a durable entry was lost, and nobody asked again"
        ),
        Regression(
            seed: 30_000_052,
            scenario: .absences,
            name: "the checker wanted messages that retention had removed while they were read"
        ),
        Regression(
            seed: 25_000_108,
            scenario: .restarts,
            name: "the checker held it against a leader that a node of its quorum stopped"
        ),
        Regression(
            seed: 201,
            scenario: .damage,
            name: "damage in unused places kept a node from starting"
        ),
        Regression(
            seed: 14_001_182,
            name: "the checker asked a quorum for what its damaged replica had lost"
        ),
        Regression(
            seed: 15_000_136,
            name: "an acknowledgement came late, of a disk that was wiped meanwhile"
        ),
        Regression(
            seed: 15_000_750,
            name: "a replica needed an entry that had left all other logs"
        ),
        Regression(
            seed: 3_001_262,
            name: "two slow disks multiplied, and a job outlasted the run"
        ),
        Regression(
            seed: 3_001_795,
            name: "the answer to a forward of a process before was taken for that to another one"
        ),
        Regression(
            seed: 7_000_403,
            name: "new publishes joined a refused batch, ahead of older ones under way"
        ),
        Regression(
            seed: 600_402_306,
            name: "a segment went before the name of what took its place was durable"
        ),
        Regression(
            seed: 473,
            scenario: .wipes,
            name: "a node took up topics with another store than the one that was entered"
        ),
        Regression(
            seed: 1_797_640_926_187,
            name: "a process without its superblock found out while a quorum had to work"
        ),
        Regression(
            seed: 700_000_090,
            scenario: .turnover,
            name: "the checker waited for a topic that had no place"
        ),
        Regression(
            seed: 600_202_033,
            scenario: .nodes,
            name: "learners far away fell behind as fast as clients published"
        ),
        Regression(
            seed: 700_301_411,
            name: "a segment that could not be read at a start passed for a fault of the log"
        ),
        Regression(
            seed: 700_406_078,
            scenario: .nodes,
            name: "a topic was made on two nodes, of which one had been lost for good"
        ),
        Regression(
            seed: 700_440_070,
            scenario: .nodes,
            name: "a topic on its way to a node that died there waited for it for ever"
        ),
        Regression(
            seed: 41,
            name: "a node said that there was no topic, which it had yet to hear of"
        ),
        Regression(
            seed: 700_827_057,
            scenario: .visits,
            name: "a clock that was behind and jumped ahead ended a topic that had just been used"
        ),
        Regression(
            seed: 32,
            scenario: .operations,
            name: "a restore was told that there was no topic, which was made through another node"
        ),
        Regression(
            seed: 29,
            scenario: .absences,
            name: "the checker asked too much of a leader by votes that a slow disk had kept"
        ),
        Regression(
            seed: 702_001_078,
            scenario: .turnover,
            name: "a node that knew a topic said that there was none, as a new replica of it did"
        ),
        Regression(
            seed: 702_000_416,
            scenario: .wipes,
            name: "the simulator lost one of the two disks that knew that a cluster was to form"
        ),
        Regression(
            seed: 703_011_703,
            scenario: .absences,
            name: "the checker counted on a segment that was damaged just before the heal"
        ),
        Regression(
            seed: 703_014_851,
            scenario: .absences,
            name: "the checker counted on a replica whose damage showed only when it was read"
        ),
        Regression(
            seed: 711_014_010,
            name: "a second wipe let the checker forget what the first disk had acknowledged"
        ),
        Regression(
            seed: 711_052_661,
            name: "a node that was to stay off came back, and hid that a disk of the quorum hung"
        ),
        Regression(
            seed: 711_084_239,
            name: "a lost file that two processes had put back had no durable name"
        ),
        Regression(
            seed: 717_000_123,
            scenario: .damage,
            name: "a suspect group kept a segment that only the page cache had"
        ),
        Regression(
            seed: 719_010_888,
            name: "a leader was to be kept that nobody had heard for long"
        ),
        Regression(seed: 719_013_917, name: "a leader was to be kept before its lanes were open"),
        Regression(seed: 719_056_485, name: "a leader was to be kept by a node that was cut off"),
        Regression(seed: 719_039_038, name: "a leader whose slow write went on handed over"),
        Regression(seed: 719_064_962, name: "a slow write outlasted the probes of a quorum"),
        Regression(seed: 719_074_211, name: "a slow write began just before the faults ended"),
        Regression(seed: 719_064_371, name: "a full disk left no block for the seal"),
        Regression(seed: 719_088_225, name: "rot of a full log's last block passed for torn"),
        Regression(seed: 723_035_480, name: "a replaced leader found nothing to purge: done"),
        Regression(
            seed: 775,
            scenario: .absences,
            name: "a damaged log that ended just before a snapshot did not take it"
        ),
        Regression(
            seed: 726_000_073,
            scenario: .removals,
            name: "a file that had left the log was taken for its lost first one"
        ),
        Regression(
            seed: 728_000_402,
            scenario: .turnover,
            name: "a second node of three was damaged, on the word of one that had not joined"
        ),
        Regression(
            seed: 728_000_743,
            scenario: .turnover,
            name: "a new replica that fetched at a pace was not waited for"
        ),
        Regression(
            seed: 728_000_149,
            scenario: .repairs,
            name: "a node passed for whole while a replica waited for a repair"
        ),
        Regression(
            seed: 728_000_551,
            scenario: .operations,
            name: "a replaced leader refused the next block of a restore"
        ),
        Regression(seed: 1_798_203_859_694, name: "a dial outlasted the probes of a quorum"),
    ]

    @Test(arguments: all)
    func `a seed that once failed holds`(regression: Regression) {
        let report = Simulation.run(
            seed: regression.seed,
            SimulationOptions(regression.scenario)
        )
        #expect(report.violation == nil, "\(report.violation?.text ?? "")")
    }
}
