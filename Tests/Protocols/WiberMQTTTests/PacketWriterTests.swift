import Testing
import WiberMQTT

@Suite("The packets of a server")
struct PacketWriterTests {
    private let denied = MQTTError(.notAuthorized, "no")

    private func output(
        _ version: MQTTVersion,
        sizeMax: UInt32 = .max,
        explains: Bool = true,
        _ write: (PacketWriter, inout [UInt8]) -> Void
    ) -> [UInt8] {
        var (connect, out) = (Connect(version: version), [UInt8]())
        (connect.packetSizeMax, connect.wantsProblemInformation) = (sizeMax, explains)
        write(PacketWriter(for: connect), &out)
        return out
    }

    @Test func `CONNACK has the fields of its version`() {
        var welcome = PacketWriter.Welcome()
        (welcome.isSessionPresent, welcome.receiveMax, welcome.packetSizeMax) = (true, 2, 3)
        (welcome.aliasMax, welcome.qosMax, welcome.sessionExpiry) = (4, .atLeastOnce, 5)
        welcome.assignedClientID = bytes("id")
        let properties = list("21 00 02 27 00 00 00 03 22 00 04 24 01 11 00 00 00 05 12 'id")
        #expect(output(.v5) { $0.accept(welcome, into: &$1) } == packet("20 01 00 " + properties))
        #expect(output(.v311) { $0.accept(welcome, into: &$1) } == packet("20 01 00"))
        #expect(output(.v31) { $0.accept(welcome, into: &$1) } == packet("20 00 00"))
    }

    @Test func `a refusal has a return code before version 5, or closes without one`() {
        let codes: [(ReasonCode, UInt8?)] = [
            (.unsupportedVersion, 1), (.invalidClientID, 2), (.serverUnavailable, 3),
            (.quotaExceeded, 3), (.badCredentials, 5), (.notAuthorized, 5),
            (.malformedPacket, nil), (.protocolError, nil),
        ]
        for (reason, code) in codes {
            let found = output(.v311) { $0.refuse(MQTTError(reason, "no"), into: &$1) }
            let wanted: [UInt8] = code.map { [0x20, 2, 0, $0] } ?? []
            #expect(found == wanted)
        }
        #expect(output(.v5) { $0.refuse(denied, into: &$1) } == packet("20 00 87 05 1f 'no"))
        #expect(output(.v5) { $0.disconnect(denied, into: &$1) } == packet("e0 87 05 1f 'no"))
        #expect(output(.v311) { $0.disconnect(denied, into: &$1) }.isEmpty)
    }

    @Test func `a reason string is left out if the client does not want it or has no space`() {
        func refuse(_ writer: PacketWriter, _ out: inout [UInt8]) {
            writer.acknowledge(.acknowledged, 1, error: denied, into: &out)
        }
        #expect(output(.v5, refuse) == packet("40 00 01 87 05 1f 'no"))
        #expect(output(.v5, explains: false, refuse) == packet("40 00 01 87 00"))
        #expect(output(.v5, sizeMax: 10, refuse) == packet("40 00 01 87 00"))
        let invalid = MQTTError(.notAuthorized, "a\0b")
        #expect(output(.v5) { $0.disconnect(invalid, into: &$1) } == packet("e0 87 00"))
    }

    @Test func `SUBACK and UNSUBACK have the codes of their version`() {
        let codes: [ReasonCode] = [.grantedQoS2, .notAuthorized]
        #expect(output(.v5) { $0.subscribed(1, codes, into: &$1) } == packet("90 00 01 00 02 87"))
        #expect(output(.v311) { $0.subscribed(1, codes, into: &$1) } == packet("90 00 01 02 80"))
        #expect(
            output(.v5) { $0.unsubscribed(1, [.noSubscription], into: &$1) }
                == packet("b0 00 01 00 11")
        )
        #expect(output(.v311) { $0.unsubscribed(1, [.success], into: &$1) } == packet("b0 00 01"))
    }

    @Test func `PUBLISH has properties only in version 5`() {
        var publish = Publish(topic: bytes("a"))
        (publish.qos, publish.packetID, publish.isRetained) = (.atLeastOnce, 7, true)
        (publish.alias, publish.subscriptionIDs, publish.properties.expiry) = (2, [1, 128], 9)
        func write(_ writer: PacketWriter, _ out: inout [UInt8]) {
            _ = writer.publishHead(publish, payloadLength: 0, into: &out)
        }
        let properties = list("02 00 00 00 09 23 00 02 0b 01 0b 80 01")
        #expect(output(.v5, write) == packet("33 'a 00 07 " + properties))
        #expect(output(.v311, write) == packet("33 'a 00 07"))
    }

    @Test(arguments: [0, 123, 124, 16_379, 16_380, 2_097_147, 2_097_148])
    func `PUBLISH is written only if it fits the client's maximum packet size`(length: Int) {
        let payload = [UInt8](repeating: 1, count: length)
        let wanted = [0x30] + withLength(fields("'a 00") + payload)
        func write(_ writer: PacketWriter, _ out: inout [UInt8]) {
            if writer.publishHead(Publish(topic: bytes("a")), payloadLength: length, into: &out) {
                out += payload
            }
        }
        let isEqual = output(.v5, sizeMax: UInt32(wanted.count), write) == wanted
        #expect(isEqual)
        #expect(output(.v5, sizeMax: UInt32(wanted.count - 1), write).count == 0)
    }
}
