import Testing
import WiberBase

@Suite("Publish options")
struct PublishOptionsTests {
    @Test(arguments: UInt64(1)...10)
    func `one pass finds what a search for each header finds`(seed: UInt64) {
        var random = RandomSource(seed: seed)
        let names = PublishOptions.Option.allCases.map { "\($0.header)" }
        let others = ["nats-ttl", "Nats-TTL ", "Nats-Msg-Idx", "Nats-", "traceparent", ""]
        for _ in 0..<200 {
            var block = "NATS/1.0\r\n"
            for _ in 0..<(random.next() % 8) {
                block += ((names + others).randomElement(using: &random) ?? "") + ":"
                block += [" 1", "x", " ", "", "\t a:b "].randomElement(using: &random) ?? ""
                block += random.next().isMultiple(of: 5) ? "\n" : "\r\n"
            }
            Array((block + "\r\n").utf8).withUnsafeBytes { headers in
                let options = PublishOptions(headers)
                for option in PublishOptions.Option.allCases {
                    let expected = NATSHeaders.valueOrEmpty(of: option.header, in: headers)
                    #expect(options.has(option) == (expected?.isEmpty == false))
                    guard option.rawValue <= PublishOptions.Option.lamport.rawValue else {
                        continue
                    }
                    let value = options.valueOrEmpty(of: option, in: headers)
                    #expect(value.map { Array($0) } == expected.map { Array($0) })
                }
            }
        }
    }

    @Test func `a trace is recognized in a block that is too long to store`() {
        let padding = "Pad: " + String(repeating: "x", count: 70_000) + "\r\n"
        let lines =
            "Nats-Msg-Id: a\r\nNats-Trace-Only: TRUE\r\nNats-Trace-Dest: b\r\nWiber-X: 1\r\n"
        let options = Array("NATS/1.0\r\n\(padding)\(lines)\r\n".utf8).withUnsafeBytes {
            PublishOptions($0)
        }
        #expect(options.isTraceOnly && options.hasWiberHeader && options.has(.id))
    }
}
