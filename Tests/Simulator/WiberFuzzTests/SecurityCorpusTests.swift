import Foundation
import Testing
import WiberBase
import WiberFuzz

@Suite("The corpora of peer frames, NKeys, permissions, configuration files and whole nodes")
struct SecurityCorpusTests {
    @Test(arguments: FuzzTarget.allCases.filter { $0 != .nats })
    func `every input passes, also after random edits`(target: FuzzTarget) throws {
        let file = URL(filePath: #filePath).deletingLastPathComponent()
            .appending(path: "Corpus/\(target.rawValue).corpus")
        let inputs = try String(contentsOf: file, encoding: .utf8).split(separator: "\n").map {
            Array(try #require(Data(base64Encoded: String($0))))
        }
        for input in inputs + [[]] { input.withUnsafeBytes(target.check) }
        var random = RandomSource(seed: 1)
        let startsNode =
            [.node, .accounts, .leaf, .mqtt, .http, .imports, .sqsNode].contains(target)
        for _ in 0..<(startsNode ? 40 : 500) {
            var input = try #require(inputs.randomElement(using: &random))
            let other = try #require(inputs.randomElement(using: &random))
            input[piece(of: input, &random).indices] = piece(of: other, &random)
            input.withUnsafeBytes(target.check)
        }
    }

    @Test func `CVE-2022-29946, GHSA-wh7g, GHSA-jx8g: random permissions match the oracle`() {
        var random = RandomSource(seed: 2)
        for round in 0..<3_000 {
            let input = (0..<(4 + round % 8)).map { _ in UInt8.random(in: 0...255, using: &random) }
            input.withUnsafeBytes(FuzzTarget.permissions.check)
        }
    }

    private func piece(of input: [UInt8], _ random: inout RandomSource) -> ArraySlice<UInt8> {
        input.dropFirst(Int.random(in: 0...input.count, using: &random))
            .prefix(Int.random(in: 0...8, using: &random))
    }
}
