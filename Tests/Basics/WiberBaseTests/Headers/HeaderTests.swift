import Testing
import WiberBase

@Suite("The table of headers")
struct HeaderTests {
    @Test func `no two rows have the same name`() {
        let names = Header.all().map { "\($0)\($0.isFamily ? "*" : "")".lowercased() }
        #expect(Set(names).count == names.count)
    }

    @Test func `a client's header with a refusal is an option of a publish`() {
        let rules: [Header.Rules] = [
            .refusedInJob, .refusedInDelay, .refusedInCounter, .refusedAcrossAccounts,
        ]
        for rule in rules {
            for header in Header.all(with: rule)
            where header.writer == .client || rule != .refusedInJob {
                let block = Array("NATS/1.0\r\nNats-Msg-Id: 1\r\n\(header): 1\r\n\r\n".utf8)
                let found = block.withUnsafeBytes { PublishOptions($0).firstHeader(with: rule) }
                #expect(found?.description == header.description)
            }
        }
    }

    /// `JobRules` searches only the lines with this start.
    @Test func `the server's headers in a job have the prefix of Wiber`() {
        for header in Header.all(with: .refusedInJob) where header.writer == .server {
            #expect(header.description.hasPrefix("Wiber-"))
        }
    }

    @Test func `a line has a header by its whole name, and a family by its start`() {
        func has(_ line: String, _ header: Header) -> Bool {
            Array(line.utf8).withUnsafeBytes { $0[...].isHeader(header) }
        }
        #expect(has("Wiber-Delay: 1s", .delay))
        #expect(!has("Wiber-Delay-Id: 1", .delay))
        #expect(!has("Wiber-Delay", .delay))
        #expect(!has("wiber-delay: 1s", .delay))
        #expect(has("Nats-Scheduler: a", .schedules))
        #expect(!has("Nats-", .schedules))
    }
}
