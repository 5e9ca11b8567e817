import Foundation
import Testing
import WiberBase
import WiberFuzz

@Suite("The fuzzer's corpus")
struct NATSCorpusTests {
    /// Loads the inputs, which `./dev fuzz` stores in base64, one per line.
    private func corpus() throws -> [[UInt8]] {
        try lines(of: "nats.corpus").map {
            Array(try #require(Data(base64Encoded: String($0)), "no base64: \($0)"))
        }
    }

    private func lines(of name: String) throws -> [Substring] {
        let file = URL(filePath: #filePath).deletingLastPathComponent().appending(
            path: "Corpus/" + name
        )
        return try String(contentsOf: file, encoding: .utf8).split(separator: "\n")
    }

    @Test func `every input passes, in one piece and in many`() throws {
        let inputs = try corpus()
        #expect(inputs.count > 100)
        for input in inputs { input.withUnsafeBytes(Probe.check) }
    }

    @Test func `short inputs still pass with bytes changed, removed or inserted`() throws {
        for input in try corpus() where input.count <= 64 {
            for position in input.indices {
                var changed = input
                changed[position] ^= 0x20
                changed.withUnsafeBytes(Probe.check)
                changed.remove(at: position)
                changed.withUnsafeBytes(Probe.check)
                changed.insert(contentsOf: [13, 10], at: position)
                changed.withUnsafeBytes(Probe.check)
            }
        }
    }

    @Test func `consumer records still pass when cut or overwritten`() throws {
        let inputs = try corpus().filter { $0.starts(with: "$CS.".utf8) }
        #expect(inputs.count >= 3)
        let numbers: [UInt64] = [0, .max / 2 - 1, .max]
        let words =
            numbers.map { withUnsafeBytes(of: $0.littleEndian, Array.init) } + [[0], [1], [15]]
        // The longest inputs have the most records.
        for input in inputs.sorted(by: { $0.count > $1.count }).prefix(3) {
            for position in input.indices {
                input[..<position].withUnsafeBytes(Probe.check)
                for word in words {
                    let changed = input[..<position] + word + input.dropFirst(position + word.count)
                    changed.withUnsafeBytes(Probe.check)
                }
            }
        }
    }

    @Test func `JetStream requests still pass after random edits`() throws {
        let inputs = try corpus().filter { $0.starts(with: "$JS.".utf8) }
        #expect(inputs.count > 30)
        let words = try lines(of: "nats.dict").map {
            Array($0.dropFirst().dropLast().replacing(#"\""#, with: "\"").utf8)
        }
        var random = RandomSource(seed: 1)
        for _ in 0..<3_000 {
            var input = try #require(inputs.randomElement(using: &random))
            for _ in 0...Int.random(in: 0..<3, using: &random) {
                let other = try #require(inputs.randomElement(using: &random))
                let word = try #require(words.randomElement(using: &random))
                let source = other[piece(of: other, using: &random)]
                let byte = UInt8.random(in: 0...255, using: &random)
                let target = piece(of: input, using: &random)
                let choices = [word, word, Array(source), [byte], []]
                input[target] = try #require(choices.randomElement(using: &random))[...]
            }
            input.withUnsafeBytes(Probe.check)
        }
    }

    /// Chooses the bytes between two delimiters, so that many edits keep the syntax valid.
    private func piece(of input: [UInt8], using random: inout RandomSource) -> Range<Int> {
        let delimiters = Bool.random(using: &random) ? "{}[],:\n" : "{},.\"\n"
        let pieces = input.split(
            omittingEmptySubsequences: false,
            whereSeparator: delimiters.utf8.contains
        )
        return pieces.randomElement(using: &random)?.indices ?? 0..<0
    }
}
