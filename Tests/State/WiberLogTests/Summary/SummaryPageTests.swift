import Testing
import WiberBase

@testable import WiberLog

@Suite("Pages of a subject summary")
struct SummaryPageTests {
    private struct Row: Equatable {
        var sequence: UInt64
        var subject: String?
        var timeToLive: UInt64?
    }

    private let rows = [
        Row(sequence: 5, subject: "keys.one"), Row(sequence: 6, subject: "keys.one", timeToLive: 9),
        Row(sequence: 7), Row(sequence: 20, subject: "keys.other"), Row(sequence: 21, subject: "k"),
    ]

    private var encoded: [UInt8] {
        var page = SummaryPage(from: Sequence(4))
        for row in rows {
            Array((row.subject ?? "").utf8).withUnsafeBytes { subject in
                var body = MessageBody(payload: subject)
                (body.subject, body.timeToLive) = (row.subject.map { _ in subject }, row.timeToLive)
                let sequence = Sequence(row.sequence)
                page.append(
                    Message(sequence: sequence, time: .zero, lamport: 0, length: 1, body: body)
                )
            }
        }
        return page.rows
    }

    private func decode(_ bytes: [UInt8]) throws -> [Row] {
        var header = ChunkHeader()
        (header.firstSequence, header.baseSequence) = (Sequence(4), Sequence(30))
        var found: [Row] = []
        _ = try SummaryPage.forEachMessage(in: Chunk.control(header, bytes: bytes)) { message in
            let subject = message.body.subject.map { String(decoding: $0, as: UTF8.self) }
            found.append(
                Row(
                    sequence: message.sequence.rawValue,
                    subject: subject,
                    timeToLive: message.body.timeToLive
                )
            )
        }
        return found
    }

    @Test func `rows keep their gaps, subjects and TTLs`() throws {
        #expect(try decode(encoded) == rows)
    }

    @Test func `any bytes give ascending sequences within the page, or an error`() {
        let bytes = encoded
        for bit in 0..<bytes.count * 8 {
            var flipped = bytes
            flipped[bit / 8] ^= 1 << UInt8(bit % 8)
            for damaged in [flipped, Array(bytes.prefix(bit / 8))] {
                let sequences = [3] + ((try? decode(damaged)) ?? []).map(\.sequence) + [30]
                #expect(zip(sequences, sequences.dropFirst()).allSatisfy { $0 < $1 })
            }
        }
    }
}
