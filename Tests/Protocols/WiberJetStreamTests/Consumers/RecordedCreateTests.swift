import Foundation
import Testing
import WiberBase
import WiberConsumer
import WiberJSON

@testable import WiberJetStream

@Suite("Creating consumers, compared with nats-server")
struct RecordedCreateTests {
    @Test func `every recorded request gets the recorded answer`() throws {
        let file = URL(filePath: #filePath).deletingLastPathComponent()
            .appending(path: "create-requests.txt")
        let lines = try String(contentsOf: file, encoding: .utf8).split(separator: "\n")
            .filter { !$0.hasPrefix("#") }
        #expect(lines.count > 300)
        var existing = ConsumerConfiguration()
        for index in stride(from: 0, to: lines.count, by: 2) {
            let (request, expected) = (lines[index], String(lines[index + 1]))
            let parts = request.split(separator: " ", maxSplits: 2).map(String.init)
            let subject = "$JS.API.CONSUMER.\(parts[1])"
            do {
                let settings = try create(subject, parts[2]).configuration
                if parts[0] == ">>", let refusal = existing.refusal(ofUpdateTo: settings) {
                    throw refusal
                }
                existing = settings
                let written = ConsumerFields.table.encode(ConsumerFields(settings))
                #expect(sorted(written) == sorted(Array(expected.utf8)), "\(request)\n\(expected)")
            } catch let error as APIError {
                let codes = "\(error.status) \(error.code)"
                #expect(expected == codes || expected == "\(codes) \(error.text)", "\(request)")
            }
        }
    }

    private func create(_ subject: String, _ payload: String) throws -> ConsumerCreateRequest {
        try Array(subject.utf8).withUnsafeBytes { bytes in
            let subject = try #require(JetStreamSubject(bytes))
            var topic = TopicConfiguration(name: text(subject.stream), replicas: 1)
            topic.subjects = ["\(topic.name.text.lowercased()).>"]
            if topic.name == "L" {
                topic.stream.consumerAckPendingMax = 10
                topic.stream.consumerInactiveThreshold = 90_000_000_000
            }
            return try ConsumerCreateRequest(
                payload: Array(payload.utf8),
                endpoint: subject.endpoint,
                stream: topic.name,
                consumer: ByteString(bytes: subject.consumer),
                filter: ByteString(bytes: subject.rest),
                topic: topic
            )
        }
    }

    /// Returns an object's fields in the order of their names; none if it is not an object.
    private func sorted(_ object: [UInt8]) -> [String] {
        var fields: [String] = []
        try? object.withUnsafeBytes { bytes in
            var json = JSONReader(bytes)
            try json.object { (name, json) throws(JSONError) in
                fields.append("\(name): \(text(try json.rawValue()))")
            }
        }
        return fields.sorted()
    }

    private func text(_ bytes: UnsafeRawBufferPointer) -> String {
        String(decoding: bytes, as: UTF8.self)
    }
}
