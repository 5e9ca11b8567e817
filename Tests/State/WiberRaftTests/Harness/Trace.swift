import Foundation
import WiberBase

@testable import WiberModelCheck
@testable import WiberRaft

/// A file with a description in comments, a script, and the script's expected output.
///
///     nodes 5 voters=3 learners=1 seed=7   create the cluster; spare nodes have no configuration
///     disk 1 term=3 vote=0 log=1,1,2       set a node's disk contents and restart it from them
///     run 500                              run for this many milliseconds
///     run until leader                     run for at most ten seconds
///     propose 1 3                          propose three entries at node 1
///     campaign 1 · timeout 1               campaign now · expire the election timeout
///     crash 1 · restart 1                  a crash loses unsynced writes
///     stall 1 · unstall 1                  stop or resume the node's disk
///     block 1 2 · partition 1 | 2 3 · heal
///     transfer 1 2 · read 1 77 · change 1 voters=1,2 learners=3
///     messages on · messages off · state
struct Trace: Sendable, CustomStringConvertible {
    let path: String
    let script: [String]
    let expected: [String]

    static let separator = "----"
    var description: String { URL(fileURLWithPath: path).lastPathComponent }

    init(path: String) throws {
        self.path = path
        let text = try String(contentsOfFile: path, encoding: .utf8)
        let lines = text.split(separator: "\n", omittingEmptySubsequences: false).map(String.init)
        let end = lines.firstIndex(of: Self.separator) ?? lines.count
        script = Array(lines[..<end])
        expected = Array(lines[end...].dropFirst())
    }

    static func all() throws -> [Trace] {
        let folder = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
            .deletingLastPathComponent().appendingPathComponent("Traces").path
        return try FileManager.default.contentsOfDirectory(atPath: folder).sorted()
            .filter { $0.hasSuffix(".trace") }
            .map { try Trace(path: folder + "/" + $0) }
    }

    /// Runs the script, and records its output as the expected output if `WIBER_REWRITE` is set.
    func play() throws -> (output: [String], violations: [String]) {
        var player = TracePlayer()
        for line in script where !line.isEmpty && !line.hasPrefix("#") { player.play(line) }
        let output = player.harness.lines ?? []
        if environment("WIBER_REWRITE") != nil {
            let text = (script + [Self.separator] + output).joined(separator: "\n") + "\n"
            try text.write(toFile: path, atomically: true, encoding: .utf8)
        }
        return (output, player.harness.checks.violations)
    }
}

/// Performs a script's commands on a harness.
struct TracePlayer {
    var harness = RaftHarness(count: 3, seed: 1)

    mutating func play(_ line: String) {
        let words = line.split(separator: " ").map(String.init)
        if words[0] == "nodes" { create(words) }
        harness.show("> \(line)")
        let nodeIndex = words.count > 1 ? (Int(words[1]) ?? 1) - 1 : 0
        switch words[0] {
        case "nodes": break
        case "disk": setDisk(nodeIndex, words)
        case "priority": harness.nodes[nodeIndex].priority = UInt8(words[2]) ?? 3
        case "run": run(words)
        case "propose":
            for _ in 0..<(Int(words.count > 2 ? words[2] : "1") ?? 1)
            where !harness.propose(nodeIndex) {
                if let refusal = harness.nodes[nodeIndex].raft?.refusal {
                    harness.show("refused: \(refusal)")
                }
            }
        case "campaign": harness.step(nodeIndex, .campaign)
        case "timeout": harness.loseContact(nodeIndex)
        case "crash": harness.crash(nodeIndex, keeping: 0)
        case "restart": harness.restart(nodeIndex)
        case "stall": harness.nodes[nodeIndex].isDiskStalled = true
        case "unstall":
            harness.nodes[nodeIndex].isDiskStalled = false
            harness.startDisk(nodeIndex)
        case "block": harness.block(from: nodeIndex, to: (Int(words[2]) ?? 1) - 1)
        case "partition":
            let parts = line.dropFirst("partition".count).split(separator: "|")
            harness.partition(parts.map { $0.split(separator: " ").map { (Int($0) ?? 1) - 1 } })
        case "heal": harness.heal()
        case "transfer":
            harness.step(
                nodeIndex,
                .transfer(to: words.count > 2 ? UInt64(words[2]).map(NodeID.init) : nil)
            )
        case "read": harness.read(nodeIndex, UInt64(words[2]) ?? 0)
        case "change":
            let target = Configuration.Target(
                voters: list(words, "voters"),
                learners: list(words, "learners")
            )
            if let refusal = harness.nodes[nodeIndex].raft?.refusal(of: target) {
                harness.show("refused: \(refusal)")
            }
            harness.step(nodeIndex, .changeConfiguration(target))
        case "messages": harness.showsMessages = words[1] == "on"
        case "state": harness.showState()
        default: harness.checks.fail("unknown command: \(line)")
        }
    }

    private func option(_ words: [String], _ name: String) -> String? {
        for word in words where word.hasPrefix(name + "=") {
            return String(word.dropFirst(name.count + 1))
        }
        return nil
    }

    private func list(_ words: [String], _ name: String) -> [NodeID] {
        (option(words, name) ?? "").split(separator: ",").compactMap { UInt64($0) }.map(NodeID.init)
    }

    private mutating func create(_ words: [String]) {
        let count = Int(words[1]) ?? 3
        harness = RaftHarness(
            count: count,
            voters: option(words, "voters").flatMap(Int.init),
            learners: option(words, "learners").flatMap(Int.init) ?? 0,
            seed: option(words, "seed").flatMap(UInt64.init) ?? 1
        )
        harness.lines = []
    }

    private func setDisk(_ nodeIndex: Int, _ words: [String]) {
        let terms = (option(words, "log") ?? "").split(separator: ",").compactMap { UInt64($0) }
        harness.nodes[nodeIndex].diskHardState = HardState(
            term: Term(option(words, "term").flatMap(UInt64.init) ?? 0),
            votedFor: NodeID(option(words, "vote").flatMap(UInt64.init) ?? 0)
        )
        harness.nodes[nodeIndex].diskLog = terms.enumerated().map { index, term in
            .init(term: Term(term), kind: .normal, payload: term * 1_000 + UInt64(index))
        }
        harness.nodes[nodeIndex].start(harness.now)
        harness.nodes[nodeIndex].incarnation = 1
        harness.checks.appended(harness, nodeIndex, from: LogIndex(1))
    }

    private func run(_ words: [String]) {
        if words[1] != "until" { return harness.run(milliseconds: UInt64(words[1]) ?? 0) }
        let start = harness.now
        while harness.leaderIndex == nil, harness.now < start + .seconds(10) {
            harness.run(milliseconds: 1)
        }
        harness.show("after \(harness.now.since(start).nanoseconds / 1_000_000) ms")
    }
}
