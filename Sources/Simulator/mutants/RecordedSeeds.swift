import FoundationEssentials
import WiberBase

/// The seed that last detected each mutant, which the next run tries first.
///
/// The file has one line for each mutant, with its name and the seed.
struct RecordedSeeds {
    /// Relative to the project's root, in which `./dev mutants` runs.
    static let path = "Tests/Simulator/mutant-seeds.txt"

    private var seeds: [Mutant: UInt64] = [:]

    /// Reads the file, and ignores the lines of mutants that no longer exist.
    init() throws {
        for line in try String(contentsOfFile: Self.path, encoding: .utf8).split(separator: "\n") {
            let words = line.split(separator: " ").map(String.init)
            guard words.count == 2, let mutant = Mutant(rawValue: words[0]) else { continue }
            seeds[mutant] = UInt64(words[1])
        }
    }

    subscript(mutant: Mutant) -> UInt64? { seeds[mutant] }

    /// Rewrites the file at once, so that an interrupted search keeps what it has found.
    mutating func record(_ seed: UInt64, for mutant: Mutant) throws {
        seeds[mutant] = seed
        let lines = seeds.map { "\($0.key.rawValue) \($0.value)\n" }.sorted()
        try lines.joined().write(toFile: Self.path, atomically: true, encoding: .utf8)
    }
}
