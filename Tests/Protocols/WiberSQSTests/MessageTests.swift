import Testing
import WiberAppProtocol
import WiberBase

@testable import WiberSQS

@Suite("Messages of SQS as jobs")
struct MessageTests {
    private static let digester: Digester = {
        Digest128(high: UInt64($0.count), low: UInt64(CRC32C.checksum($0)))
    }
    private static let hashes = Hashes(imitatedBy: digester)

    private func message(_ member: ByteString, _ value: Datum) throws(Problem) -> NewMessage {
        try NewMessage([member: value, "MessageBody": .text("x")], Self.hashes)
    }

    private func attribute(_ name: String = "a", _ type: String, _ value: [UInt8]) -> Datum {
        let member: ByteString = type.hasPrefix("Binary") ? "BinaryValue" : "StringValue"
        return .record([
            ByteString(name): .record(["DataType": .text(type), member: .bytes(value)])
        ])
    }

    private func received(
        key: [UInt8]? = nil,
        _ headers: [UInt8],
        payload: [UInt8] = [0x78],
        names: String = "All"
    ) throws -> Record {
        let reader = try ReceiveParameters([
            "AttributeNames": .list([.text("All")]), "MessageAttributeNames": .list([.text(names)]),
        ])
        let job = DeliveredJob(key: key, headers: headers, payload: payload, receipt: "r", count: 1)
        return reader.message(of: job, Self.hashes)
    }

    private func headers(of message: NewMessage) -> [UInt8] {
        var block: [UInt8] = []
        message.appendHeaders(to: &block, id: [0x31], sender: nil, hasKey: true)
        return block
    }

    private func roundTrip(_ message: NewMessage, names: String = "All") throws -> Record {
        var headers = self.headers(of: message).dropLast(2)
        headers += "Wiber-Job-Id: 01890a5d-ac96-774b-bcce-b302099a8057\r\n\r\n".utf8
        return try received(
            key: message.key,
            Array(headers),
            payload: message.payload,
            names: names
        )
    }

    @Test(arguments: [
        ("String", Array(" a%41\r\nNats-Rollup: all\té ".utf8)), ("Binary.a b", [0, 10, 255]),
        ("Number.float", Array("-01.50e3".utf8)),
    ])
    func `an attribute returns unchanged, with its checksum`(type: String, value: [UInt8]) throws {
        let given = attribute("Nats-Rollup", type, value)
        let sent = try message("MessageAttributes", given)
        let result = try roundTrip(sent)
        #expect(result["MessageAttributes"] == given)
        let checksum = sent.result(id: [], created: nil)["MD5OfMessageAttributes"]
        #expect(checksum != nil && result["MD5OfMessageAttributes"] == checksum)
        let block = headers(of: sent)
        #expect(block.withUnsafeBytes { NATSHeaders.bytes(of: .rollup, in: $0) } == nil)
    }

    @Test(arguments: [("a.b", true), ("a.*", true), (".*", true), ("a", false), ("b.*", false)])
    func `a receive selects attributes by name`(names: String, isSelected: Bool) throws {
        let sent = try message("MessageAttributes", attribute("a.b", "String", [0x78]))
        #expect((try roundTrip(sent, names: names)["MessageAttributes"] != nil) == isSelected)
    }

    @Test(arguments: [
        ("a\n", "String", "x"), ("a..b", "String", "x"), (".a", "String", "x"),
        ("aWs.a", "String", "x"), ("a", "Text", "x"), ("a", "String.", "x"), ("a", "String", ""),
        ("a", "String", "\0"), ("a", "Number", "1,5"), ("a", "Number", "2e126"),
        ("a", "Number", "1e-129"), ("a", "Number", String(repeating: "1", count: 39)),
    ])
    func `an invalid attribute is refused`(name: String, type: String, value: String) {
        #expect(throws: Problem.self) {
            try message("MessageAttributes", attribute(name, type, Array(value.utf8)))
        }
    }

    @Test(arguments: ["a.b", "*", ">", "~", "~~a", "%2F", String(repeating: ".", count: 128)])
    func `a group is one token of a subject, and returns unchanged`(group: String) throws {
        let sent = try message("MessageGroupId", .text(group))
        #expect(JobIdentity.isValid(key: sent.key) && sent.key != NewMessage.keyWithoutGroup)
        #expect(try roundTrip(sent).record("Attributes")["MessageGroupId"] == .text(group))
    }

    @Test(arguments: [[0] as [UInt8], [0xef, 0xbf, 0xbe], [0xed, 0xa0, 0x80], [0xff]])
    func `text that XML forbids is refused, and a job with it arrives in base64`(
        payload: [UInt8]
    ) throws {
        #expect(throws: Problem.self) {
            try NewMessage(["MessageBody": .bytes(payload)], Self.hashes)
        }
        let result = try received([], payload: payload, names: "other")
        #expect(result.bytes("Body") == Base64.encode(payload))
        #expect(result.record("MessageAttributes").entries.map(\.name) == ["Wiber-Encoding"])
    }

    @Test func `forged attribute headers are skipped, and another ID becomes a UUID`() throws {
        let lines = [
            "NATS/1.0", "Wiber-Attribute-a: Number x", "Wiber-Attribute-b: Binary *",
            "Wiber-Attribute-c: String %00", "Wiber-Attribute-: String x", "Wiber-Attribute-d",
            "Wiber-Attribute-e: String 1", "Wiber-Attribute-e: String 2", "Wiber-Job-Id: @7", "",
            "",
        ]
        let result = try received(Array(lines.joined(separator: "\r\n").utf8))
        #expect(result.record("MessageAttributes").entries.map(\.name) == ["e", "Wiber-Job-Id"])
        #expect(MessageID.isUUID(result.bytes("MessageId") ?? []))
    }

    @Test func `a tenant cannot take the message ID of another tenant's job`() throws {
        func messageID(key: String, job: [UInt8]) throws -> [UInt8] {
            let headers = Array("NATS/1.0\r\nWiber-Job-Id: ".utf8) + job + "\r\n\r\n".utf8
            return try #require(try received(key: Array(key.utf8), headers).bytes("MessageId"))
        }
        let victim = try messageID(key: "acme", job: Array("order-17".utf8))
        #expect(try messageID(key: "evil", job: victim) != victim)
    }

    @Test func `the largest attributes follow the body, and leave it unchanged`() throws {
        var given: Record = [:]
        for (name, type, count) in [
            ("a", "Binary", 40_000), ("b", "String", 9), ("c", "String", 60_000),
        ] {
            let value = [UInt8](repeating: type == "Binary" ? 0 : 10, count: count)
            given.add(ByteString(name), attribute(name, type, value).record?.entries.first?.value)
        }
        let sent = try message("MessageAttributes", .record(given))
        #expect(sent.payload.count == 100_001)
        #expect(try roundTrip(sent)["MessageAttributes"] == .record(given))
        #expect(try roundTrip(sent, names: "none")["Body"] == .text("x"))
        #expect(throws: Problem.self) { try sent.check(at: .base) }
        try sent.check(at: .release05)
    }

    @Test(arguments: ["3", "999999999999999999", "0", "-1"])
    func `a forged length cuts nothing from a payload`(length: String) throws {
        let headers = Array(
            "NATS/1.0\r\nWiber-Attribute-a: String %appended=\(length)\r\n\r\n".utf8
        )
        let result = try received(headers, payload: Array("abc".utf8), names: "a")
        #expect(result["Body"] == .text("abc") && result["MessageAttributes"] == nil)
    }
}
