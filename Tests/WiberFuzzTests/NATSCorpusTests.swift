import Foundation
import Testing
import WiberFuzz

@Suite("The fuzzer's corpus")
struct NATSCorpusTests {
    /// Loads the inputs, which `./dev fuzz` stores in base64, one per line.
    private func corpus() throws -> [[UInt8]] {
        let file = URL(filePath: #filePath).deletingLastPathComponent()
            .appending(path: "nats.corpus")
        return try String(contentsOf: file, encoding: .utf8).split(separator: "\n").map {
            Array(try #require(Data(base64Encoded: String($0)), "no base64: \($0)"))
        }
    }

    @Test func `every input passes, in one piece and in many`() throws {
        let inputs = try corpus()
        #expect(inputs.count > 100)
        for input in inputs { input.withUnsafeBytes(NATSProbe.check) }
    }

    @Test func `short inputs still pass with bytes changed, removed or inserted`() throws {
        for input in try corpus() where input.count <= 64 {
            for position in input.indices {
                var changed = input
                changed[position] ^= 0x20
                changed.withUnsafeBytes(NATSProbe.check)
                changed.remove(at: position)
                changed.withUnsafeBytes(NATSProbe.check)
                changed.insert(contentsOf: [13, 10], at: position)
                changed.withUnsafeBytes(NATSProbe.check)
            }
        }
    }
}
