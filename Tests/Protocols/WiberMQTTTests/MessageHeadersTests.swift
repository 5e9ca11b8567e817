import Testing
import WiberMQTT

@Suite("MQTT properties as NATS headers")
struct MessageHeadersTests {
    private func read(
        _ block: [UInt8],
        wantsProperties: Bool = true,
        isStored: Bool = false
    ) -> MessageHeaders {
        block.withUnsafeBytes {
            MessageHeaders($0, wantsProperties: wantsProperties, isStored: isStored)
        }
    }

    private func block(_ lines: String...) -> [UInt8] {
        bytes("NATS/1.0\r\n" + lines.map { $0 + "\r\n" }.joined() + "\r\n")
    }

    private func headers(_ name: String, _ value: String) -> MessageHeaders {
        var headers = MessageHeaders()
        headers.properties.user = [.init(bytes(name), bytes(value))]
        return headers
    }

    @Test func `every field has a header, and comes back unchanged`() {
        var headers = headers("unit", "°C")
        (headers.qos, headers.storedTag, headers.retainedSequence) = (.exactlyOnce, 1, 2)
        (headers.origin, headers.expiresAt, headers.properties.isText) = (.max, 4, false)
        headers.properties.contentType = bytes("text/plain; q=1")
        headers.properties.responseTopic = bytes(" a/b")
        headers.properties.correlationData = [0, 0x25, 0xff]
        headers.properties.user.append(.init(bytes("unit"), []))
        let wanted = block(
            "Nmqtt-Pub: 2",
            "Mqtt-Stored: 1",
            "Mqtt-Retain: 2",
            "Mqtt-Origin: 18446744073709551615",
            "Mqtt-Expires: 4",
            "Mqtt-Payload-Format: 0",
            "Content-Type: text/plain; q=1",
            "Mqtt-Response-Topic: %20a/b",
            "Mqtt-Correlation-Data: %00%25%FF",
            "unit: °C",
            "unit: "
        )
        #expect(text(headers.block()) == text(wanted))
        #expect(read(wanted) == headers)
        headers.properties = MessageProperties()
        #expect(read(wanted, wantsProperties: false) == headers)
    }

    @Test func `any user property is one header, and comes back unchanged`() {
        let texts =
            [""] + combinations(of: ["a", " ", ":", "\r\n", "%41", "é", "\t"], lengthMax: 2)
        for name in texts {
            for value in texts {
                let headers = headers(name, value)
                let block = headers.block()
                #expect(block.count { $0 == 10 } == 4 && block.count { $0 == 13 } == 4)
                #expect(read(block) == headers, "\(text(block))")
            }
        }
    }

    @Test(arguments: [
        "Nats-Rollup", "nats-ttl", "NATS-Expected-Stream", "Nats-Request-Info", "Nmqtt-Pub",
        "Mqtt-Stored",
        "Mqtt-User-Property", "Wiber-Delay", "Content-Type", "x\r\nNats-Rollup", " Nats-Rollup",
    ])
    func `a user property cannot become a header that a server acts on`(name: String) {
        let headers = headers(name, "1")
        #expect(
            headers.block().starts(with: bytes("NATS/1.0\r\nNmqtt-Pub: 0\r\nMqtt-User-Property: ="))
        )
        #expect(read(headers.block()) == headers)
        #expect(read(headers.block(), isStored: true) == headers)
    }

    @Test func `a publisher may choose its message ID`() {
        #expect(headers("Nats-Msg-Id", "7").block() == block("Nmqtt-Pub: 0", "Nats-Msg-Id: 7"))
    }

    @Test func `the headers of a direct get are no user properties`() {
        let stored = block("Nats-Stream: s", "a: b", "Nats-TTL: 5")
        #expect(read(stored, isStored: true) == headers("a", "b"))
        #expect(read(stored).properties.user.count == 3)
    }

    @Test func `the values that MQTT cannot carry are ignored`() {
        let long = String(repeating: "x", count: 65_536)
        let hostile = block(
            "Nmqtt-Pub: 259",
            "Mqtt-Stored: 18446744073709551616",
            "Mqtt-Expires: -1",
            "Mqtt-Origin:",
            "Content-Type: %FF",
            "Mqtt-Response-Topic: a/#",
            "Mqtt-Correlation-Data: " + long,
            "Mqtt-User-Property: =a %00",
            "a: b\0c",
            "b: " + long,
            ": nameless",
            "no colon"
        )
        #expect(read(hostile) == MessageHeaders())
    }

    @Test func `a retained message of nats-server keeps its QoS`() {
        #expect(read(block("Nmqtt-RFlags: 3")).qos == .atLeastOnce)
    }
}
