import Foundation
import Testing
import WiberBase
import WiberFuzz

@Suite("The corpus of intrusions into another account")
struct AccountCorpusTests {
    @Test func `no input reaches the victim after its words and clients are exchanged`() throws {
        let inputs = try lines(of: "accounts.corpus").map {
            Array(try #require(Data(base64Encoded: $0)))
        }
        let words = try lines(of: "accounts.dict").map {
            Array($0.dropFirst().dropLast().replacing(#"\""#, with: "\"").utf8)
        }
        let steps = inputs.map { $0.split(separator: UInt8(ascii: "|")).map(Array.init) }
        var random = RandomSource(seed: 1)
        for _ in 0..<300 {
            var input = try #require(steps.randomElement(using: &random))
            input += try #require(steps.randomElement(using: &random)).suffix(2)
            for index in input.indices where random.next().isMultiple(of: 3) {
                let delimiters = Bool.random(using: &random) ? " \"\r\n" : " \"\r\n."
                let pieces = input[index].dropFirst().split(
                    whereSeparator: delimiters.utf8.contains
                )
                // The first word and the sizes stay, so that the connection survives.
                let piece = pieces.dropFirst().filter { !"#^".utf8.contains($0.first ?? 0) }
                    .randomElement(using: &random)
                guard let piece, !random.next().isMultiple(of: 5) else {
                    input[index][0] ^= 1
                    continue
                }
                input[index].replaceSubrange(
                    piece.indices,
                    with: try #require(words.randomElement(using: &random))
                )
            }
            Array(input.joined(separator: [UInt8(ascii: "|")])).withUnsafeBytes(
                FuzzTarget.accounts.check
            )
        }
    }

    private func lines(of name: String) throws -> [String] {
        let file = URL(filePath: #filePath).deletingLastPathComponent().appending(
            path: "Corpus/" + name
        )
        return try String(contentsOf: file, encoding: .utf8).split(separator: "\n").map(String.init)
    }
}
