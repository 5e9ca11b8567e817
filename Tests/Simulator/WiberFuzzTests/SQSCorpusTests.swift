import Foundation
import Testing
import WiberBase
import WiberFuzz

@Suite("The corpora of SQS requests and signatures")
struct SQSCorpusTests {
    /// `WIBER_SEEDS` multiplies the number of inputs.
    private static let factor =
        ProcessInfo.processInfo.environment["WIBER_SEEDS"].flatMap { Int($0) } ?? 1

    @Test(arguments: [(FuzzTarget.sqs, 2_000), (.signature, 1_000), (.sqsNode, 60)])
    func `requests still pass after edits of their words`(target: FuzzTarget, count: Int) throws {
        let inputs = try lines(of: "\(target.rawValue).corpus").map {
            Array(try #require(Data(base64Encoded: String($0))))
        }
        let words = try lines(of: "\(target.rawValue).dict").map {
            Array($0.dropFirst().dropLast().replacing(#"\\"#, with: #"\"#).utf8)
        }
        var random = RandomSource(seed: 1)
        for _ in 0..<count * Self.factor {
            var input = try #require(inputs.randomElement(using: &random))
            for _ in 0...Int.random(in: 0..<3, using: &random) {
                let other = try #require(inputs.randomElement(using: &random))
                let word = try #require(words.randomElement(using: &random))
                let old = piece(of: input, &random)
                let byte = UInt8.random(in: 0...255, using: &random)
                let choices: [[UInt8]] = [
                    word, Array(old) + word, Array(piece(of: other, &random)), Array(old) + [byte],
                    Array(repeatElement(old, count: 40).joined()), [],
                ]
                input[old.indices] = try #require(choices.randomElement(using: &random))[...]
            }
            input.withUnsafeBytes(target.check)
        }
    }

    private func lines(of name: String) throws -> [Substring] {
        let file = URL(filePath: #filePath).deletingLastPathComponent()
            .appending(path: "Corpus/\(name)")
        return try String(contentsOf: file, encoding: .utf8).split(separator: "\n")
    }

    /// Chooses the bytes between two delimiters, so that many edits keep the syntax valid.
    private func piece(of input: [UInt8], _ random: inout RandomSource) -> ArraySlice<UInt8> {
        let delimiters = Bool.random(using: &random) ? "{}[],&\r\n" : "{}[],&\r\n:\"=./; "
        let pieces = input.split(whereSeparator: delimiters.utf8.contains)
        return pieces.randomElement(using: &random) ?? input.prefix(0)
    }
}
