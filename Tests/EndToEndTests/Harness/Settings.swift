import Foundation
import TestSetup

/// The length and strictness of a run.
///
/// The defaults suit `./dev check`, and `./dev soak` raises them.
enum Settings {
    /// Process kills under load.
    static let kills = number("WIBER_KILLS") ?? 6
    /// Topic moves under load.
    static let moves = number("WIBER_MOVES") ?? 6
    /// Power cuts of the whole cluster, and the same number for single nodes.
    static let powerCuts = number("WIBER_POWER_CUTS") ?? 3
    /// Network partitions.
    static let partitions = number("WIBER_PARTITIONS") ?? 3
    /// Rounds of pauses.
    static let pauses = number("WIBER_PAUSES") ?? 3
    /// System call faults, for each of the one-node and three-node clusters.
    static let callFaults = number("WIBER_CALL_FAULTS") ?? 7
    /// Scripts to compare with nats-server, for each of the fixed and random seed ranges.
    static let differentialScripts = number("WIBER_DIFFERENTIAL") ?? 500
    /// The directory that receives the logs and data of a failed test.
    static let evidence = ProcessInfo.processInfo.environment["WIBER_EVIDENCE"]
    /// Timed failovers of each kind.
    static let failovers = number("WIBER_FAILOVERS") ?? 3
    /// Updates in the history benchmarks, in place of their defaults.
    static let updates = number("WIBER_UPDATES")
    /// Whether to enforce timing limits that only an idle machine can meet.
    static let isStrict = number("WIBER_STRICT") == 1
    /// Whether the tests of the chart, the packages and the benchmarks run all of their cases.
    static let isSoak = number("WIBER_SOAK") == 1
    /// Whether the benchmarks run at full size.
    static let isBench = number("WIBER_BENCH") == 1

    /// The binary under test, which `WIBER_BINARY` names.
    static func binary() throws -> String {
        let path = try Programs.require()
        guard FileManager.default.isExecutableFile(atPath: path) else {
            throw BinaryMissing(path: path)
        }
        return path
    }

    static let projectRoot = URL(filePath: #filePath).resolvingSymlinksInPath()
        .deletingLastPathComponent().deletingLastPathComponent()
        .deletingLastPathComponent().deletingLastPathComponent()

    private static func number(_ name: String) -> Int? {
        ProcessInfo.processInfo.environment[name].flatMap { Int($0) }
    }
}

struct BinaryMissing: Error, CustomStringConvertible {
    let path: String
    var description: String {
        "No binary at \(path). Run ./dev check, or build one and set WIBER_BINARY."
    }
}
