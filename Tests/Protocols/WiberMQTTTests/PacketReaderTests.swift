import Testing
import WiberMQTT

@Suite("The packets of a client")
struct PacketReaderTests {
    private typealias Case = (version: MQTTVersion?, words: String)

    private static let message = "01 01 02 00 00 00 3c 03 'json 08 'to/me 09 'id 26 'k 'v 26 'k 'w"
    private static let fullConnect =
        "10 'MQTT 05 ec 00 1e \(list("11 00 00 01 00 21 00 0a 27 00 00 04 00 22 00 05 19 01 17 00 26 'a 'b"))"
        + " 'id \(list("18 00 00 00 07 " + message)) 'gone 'bye 'ann 'secret"
    private static let valid: [Case] = [
        (nil, fullConnect), (nil, "10 'MQTT 04 02 00 00 '"), (nil, "10 'MQIsdp 03 00 00 3c 'old"),
        (.v311, "30 'a/b 01 02"), (.v311, "3d 'a 00 07"),
        (.v5, "32 'a 00 01 \(list(message)) '\(String(repeating: "x", count: 200))"),
        (.v5, "30 ' 03 23 00 01"), (.v311, "40 00 01"), (.v5, "50 00 01 87"),
        (.v5, "62 00 01 92 \(list("1f 'why 26 'a 'b"))"), (.v5, "70 ff ff 00 00"),
        (.v31, "6a 00 01"),
        (.v311, "82 00 01 'a/# 02 'b 00"), (.v5, "82 00 01 03 0b 80 01 'a 2d"),
        (.v311, "a2 00 01 'a 'b"), (.v5, "a2 00 01 00 'a"), (.v311, "c0"), (.v311, "e0"),
        (.v5, "e0 04 \(list("11 00 00 00 09 1c 'other"))"),
    ]

    private static var properties: MessageProperties {
        var properties = MessageProperties()
        (properties.isText, properties.expiry, properties.contentType) = (true, 60, bytes("json"))
        (properties.responseTopic, properties.correlationData) = (bytes("to/me"), bytes("id"))
        properties.user = [.init(bytes("k"), bytes("v")), .init(bytes("k"), bytes("w"))]
        return properties
    }

    @Test func `a packet is incomplete until its last byte, and ignores the bytes after it`() throws
    {
        for (version, words) in Self.valid {
            let input = packet(words)
            for count in 0..<input.count {
                let start = Array(input.prefix(count))
                #expect(try parse(start, version) == nil, "\(count) bytes of \(words)")
                let size = try start.withUnsafeBytes(PacketReader.size)
                #expect(size == (count < (input.count > 129 ? 3 : 2) ? nil : input.count))
            }
            let alone = try #require(try parse(input, version), "\(words)")
            let followed = try parse(input + [0xff, 0xff], version)
            #expect(alone.size == input.count)
            #expect(followed?.packet == alone.packet && followed?.size == alone.size)
        }
    }

    @Test func `one byte at a time gives the same packets`() throws {
        let inputs = Self.valid.filter { $0.version == .v5 }.map { packet($0.words) }
        var (buffer, found) = ([UInt8](), [ClientPacket?]())
        for byte in inputs.joined() {
            buffer.append(byte)
            guard let (packet, size) = try parse(buffer, .v5) else { continue }
            found.append(packet)
            buffer.removeFirst(size)
        }
        #expect(try found == inputs.map { try parse($0, .v5)?.packet })
    }

    @Test func `no flipped bit and no shortened body makes the parser trap`() {
        for (version, words) in Self.valid {
            let (input, body) = (packet(words), Array(fields(words).dropFirst()))
            for bit in 0..<(8 * input.count) {
                var changed = input
                changed[bit / 8] ^= 1 << (bit % 8)
                #expect((try? parse(changed, version))?.size ?? 0 <= input.count)
            }
            for count in 0..<body.count {
                let cut = input.prefix(1) + withLength(Array(body.prefix(count)))
                // A complete packet is accepted or refused, and never waited for.
                var isWaiting = false
                _ = reason { isWaiting = try parse(Array(cut), version) == nil }
                #expect(!isWaiting, "\(count) bytes of \(words)")
            }
        }
    }

    @Test func `CONNECT has all its fields`() throws {
        var (connect, will) = (Connect(version: .v5), Publish(topic: bytes("gone")))
        (will.qos, will.isRetained, will.payload) = (.atLeastOnce, true, bytes("bye"))
        will.properties = Self.properties
        (connect.clientID, connect.isCleanStart, connect.keepAlive) = (bytes("id"), false, 30)
        (connect.user, connect.password) = (bytes("ann"), bytes("secret"))
        (connect.will, connect.willDelay, connect.sessionExpiry) = (will, 7, 256)
        (connect.receiveMax, connect.packetSizeMax, connect.aliasMax) = (10, 1_024, 5)
        connect.wantsProblemInformation = false
        #expect(try parse(packet(Self.fullConnect), nil)?.packet == .connect(connect))
    }

    @Test func `before version 5, a session that is not clean never expires`() throws {
        var connect = Connect(version: .v311)
        (connect.clientID, connect.isCleanStart, connect.sessionExpiry) = (bytes("a"), false, .max)
        #expect(try parse(packet("10 'MQTT 04 00 00 00 'a"), nil)?.packet == .connect(connect))
    }

    @Test func `the other packets have all their fields`() throws {
        var publish = Publish(topic: bytes("a"))
        (publish.qos, publish.isRetained, publish.isDuplicate) = (.exactlyOnce, true, true)
        (publish.packetID, publish.alias, publish.payload) = (258, 3, [0, 255])
        publish.properties = Self.properties
        var request = SubscriptionRequest(filter: bytes("a"))
        (request.qos, request.isNoLocal, request.keepsRetainFlag) = (.atLeastOnce, true, true)
        (request.retainHandling, request.identifier) = (.never, 128)
        let cases: [(String, ClientPacket)] = [
            ("3d 'a 01 02 \(list(Self.message + " 23 00 03")) 00 ff", .publish(publish)),
            ("82 00 09 03 0b 80 01 'a 2d", .subscribe(packetID: 9, [request])),
            ("a2 00 09 00 'a 'b", .unsubscribe(packetID: 9, [bytes("a"), bytes("b")])),
            ("40 00 09 10", .acknowledgement(.acknowledged, packetID: 9, isFailure: false)),
            ("50 00 09 80", .acknowledgement(.received, packetID: 9, isFailure: true)),
            ("c0", .ping), ("e0", .disconnect(keepsWill: false, sessionExpiry: nil)),
            ("e0 04 05 11 00 00 00 09", .disconnect(keepsWill: true, sessionExpiry: 9)),
        ]
        for (words, wanted) in cases { #expect(try parse(packet(words), .v5)?.packet == wanted) }
    }

    private func expect(_ wanted: ReasonCode, _ cases: [Case]) {
        for (version, words) in cases {
            #expect(
                reason { _ = try parse(packet(words), version) } == wanted,
                "\(words.prefix(80))"
            )
        }
    }

    @Test func `a wrong CONNECT is refused with its reason code`() {
        expect(
            .malformedPacket,
            [
                (nil, "10 'HTTP 04 02 00 00 'a"),
                (nil, "10 'MQTT 04 03 00 00 'a"),  // The reserved flag
                (nil, "10 'MQTT 04 0a 00 00 'a"),  // A QoS without a will
                (nil, "10 'MQTT 04 22 00 00 'a"),  // A retain flag without a will
                (nil, "10 'MQTT 04 1e 00 00 'a 'will 'x"),  // A will with QoS 3
                (nil, "10 'MQTT 04 42 00 00 'a 'secret"),  // A password without a user
                (nil, "10 'MQTT 04 82 00 00 'a"), (nil, "10 'MQTT 04 02 00 00 'a 'ann"),
                (nil, "10 'MQTT 05 02 00 00 03 23 00 01 'a"),  // A topic alias
            ]
        )
        expect(
            .unsupportedVersion,
            [
                (nil, "10 'MQTT 06 02 00 00 'a"), (nil, "10 'MQTT 03 02 00 00 'a"),
                (nil, "10 'MQIsdp 04 02 00 00 'a"), (nil, "10 'MQTT 85 02 00 00 'a"),
            ]
        )
        let wrong = [
            "21 00 00", "27 00 00 00 00", "17 02", "19 02", "16 'data", "22 00 01 22 00 01",
        ]
        expect(.protocolError, wrong.map { (nil, "10 'MQTT 05 02 00 00 \(list($0)) 'a") })
        expect(.protocolError, [(nil, "c0"), (.v5, "10 'MQTT 05 02 00 00 00 'a")])
        expect(.invalidTopicName, [(nil, "10 'MQTT 04 06 00 00 'a 'will/# 'x")])
    }

    @Test func `a wrong PUBLISH is refused with its reason code`() {
        expect(
            .malformedPacket,
            [
                (.v311, "36 'a 00 01"), (.v311, "38 'a"), (.v311, "32 'a 00"),
                (.v311, "30 00 05 61"),
                (.v5, "30 'a"), (.v5, "30 'a 05 01 00"), (.v5, "30 'a 02 7f 00"),
                (.v5, "30 'a 05 11 00 00 00 01"), (.v5, "30 'a 80 00"),
                (.v5, "30 'a \(list("26 'k"))"),
            ]
        )
        // U+0000, an overlong form, a surrogate, a cut character, and a code point above U+10FFFF.
        let strings = [
            "00 01 00", "00 02 c0 80", "00 03 ed a0 80", "00 01 c3", "00 04 f4 90 80 80",
        ]
        expect(.malformedPacket, strings.map { (.v311, "30 " + $0) })
        let wrong = ["0b 01", "01 02", "01 00 01 00", "08 'a/#", "08 '"]
        expect(.protocolError, wrong.map { (.v5, "30 'a " + list($0)) })
        expect(.protocolError, [(.v311, "32 'a 00 00"), (.v311, "30 '"), (.v5, "30 ' 00")])
        expect(.invalidTopicName, [(.v311, "30 'a/+"), (.v5, "30 'a# 03 23 00 01")])
        expect(.invalidTopicAlias, [(.v5, "30 'a 03 23 00 00")])
    }

    @Test func `any other wrong packet is refused with its reason code`() {
        expect(
            .malformedPacket,
            [
                (.v5, "00"), (.v5, "41 00 01"), (.v5, "60 00 01"), (.v311, "6a 00 01"), (.v5, "c1"),
                (.v5, "e1"), (.v5, "c0 00"), (.v311, "e0 00"), (.v311, "40 00 01 00"),
                (.v5, "40 00"),
                (.v311, "80 00 01 'a 00"), (.v311, "a0 00 01 'a"), (.v311, "82 00 01 'a"),
                (.v311, "82 00 01 'a 04"), (.v5, "82 00 01 00 'a 40"),
                (.v5, "a2 00 01 02 0b 01 'a"),
            ]
        )
        expect(
            .protocolError,
            [
                (.v5, "20 00 00"), (.v5, "90 00 01 00"), (.v5, "b0 00 01"), (.v5, "d0"),
                (.v5, "f0"),
                (.v5, "40 00 00"), (.v311, "82 00 00 'a 00"), (.v311, "82 00 01"),
                (.v311, "a2 00 01"),
                (.v5, "82 00 01 00 'a 03"), (.v5, "82 00 01 00 'a 30"),
                (.v5, "82 00 01 02 0b 00 'a 00"),
                (.v5, "82 00 01 04 0b 01 0b 02 'a 00"),
            ]
        )
    }

    @Test func `a length is judged before its bytes arrive`() throws {
        #expect(reason { _ = try parse(fields("30 ff ff ff ff"), .v5) } == .malformedPacket)
        #expect(reason { _ = try parse(fields("c0 80 00"), .v5) } == .malformedPacket)
        #expect(reason { _ = try parse(fields("30 ff ff ff 7f"), .v5) } == .packetTooLarge)
        #expect(reason { _ = try parse(fields("30 09"), .v5, sizeMax: 10) } == .packetTooLarge)
        #expect(try parse(fields("30 08"), .v5, sizeMax: 10) == nil)
    }

    @Test func `the properties and the filters of a packet are limited`() {
        for (extra, wanted) in [(0, nil), (1, ReasonCode.quotaExceeded)] {
            let properties = Array(repeatElement(fields("26 ' '"), count: 4_096 + extra).joined())
            let publish = [0x30] + withLength(fields("'a") + withLength(properties))
            #expect(reason { _ = try parse(publish, .v5) } == wanted)
            let filters = Array(repeatElement(fields("'a 00"), count: 8_192 + extra).joined())
            #expect(
                reason { _ = try parse([0x82] + withLength([0, 1] + filters), .v311) } == wanted
            )
        }
    }

    @Test func `the version of a CONNECT is known even if the rest is wrong`() {
        #expect(packet("10 'MQTT 05 ff").withUnsafeBytes(PacketReader.version) == .v5)
        #expect(packet("10 'MQTT").withUnsafeBytes(PacketReader.version) == nil)
        #expect(packet("30 'MQTT 05").withUnsafeBytes(PacketReader.version) == nil)
    }
}
