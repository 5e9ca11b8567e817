import Testing
import WiberMQTT

@Suite("Publishes that differ only in their payload")
struct RepeatedPublishesTests {
    /// Returns the payloads that are taken after the first packet.
    private func repeats(_ input: [UInt8], _ version: MQTTVersion = .v311) throws -> [[UInt8]] {
        guard case (.publish(let publish), let size)? = try parse(input, version) else { return [] }
        return input.withUnsafeBytes { bytes in
            var reader = RepeatedPublishes(after: publish, size: size, in: bytes)
            var payloads: [[UInt8]] = []
            while let payload = reader.next(lengthMax: 2) { payloads.append(Array(payload)) }
            return payloads
        }
    }

    @Test(arguments: ["30 'b 4", "30 'ab 4", "31 'a 4", "32 'a 0 1 4", "30 'a 4 5 6", "30 0", "c0"])
    func `the run ends at any other packet`(other: String) throws {
        let input = ["30 'a 1", "30 'a 2 3", "30 'a", other, "30 'a 7"].flatMap(packet)
        #expect(try repeats(input) == [[2, 3], []])
    }

    @Test func `an incomplete packet and one with QoS 1 are not taken`() throws {
        let input = packet("30 'a 1") + packet("30 'a 2")
        for length in 6..<input.count { #expect(try repeats(Array(input[..<length])).isEmpty) }
        #expect(try repeats(packet("32 'a 0 1 1") + packet("32 'a 0 1 2")).isEmpty)
    }

    @Test func `a payload that is announced as text must be UTF-8`() throws {
        let input = ["41", "42", "ff"].flatMap { packet("30 'a 2 1 1 \($0)") }
        #expect(try repeats(input, .v5) == [[0x42]])
    }
}
