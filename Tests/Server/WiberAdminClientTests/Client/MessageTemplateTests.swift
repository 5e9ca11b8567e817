import Testing

@testable import WiberOperations

@Suite("Templates of messages")
struct MessageTemplateTests {
    private func text(_ template: String, number: Int = 7) -> String {
        let template = MessageTemplate(template)
        return String(decoding: template.text(number: number, request: [104, 105]), as: UTF8.self)
    }

    @Test func `placeholders are expanded, and unknown ones are kept`() {
        #expect(text("{{Count}}/{{Count}} {{Request}}!") == "7/7 hi!")
        #expect(
            text("{{count}} {{}} {{Random 2 1}} {{Random 1}} {{Count")
                == "{{count}} {{}} {{Random 2 1}} {{Random 1}} {{Count"
        )
        #expect(text("") == "")
        #expect(text("{{Random 0 99999999999999999999}}").hasPrefix("{{"))
    }

    @Test func `random and time placeholders stay within their bounds`() {
        for _ in 0..<50 {
            #expect((3...5).contains(text("{{Random 3 5}}").utf8.count))
        }
        #expect(text("{{ID}}") != text("{{ID}}"))
        #expect(Int(text("{{UnixNano}}")) ?? 0 > 1_700_000_000_000_000_000)
        #expect(Int(text("{{Unix}}")) ?? 0 > 1_700_000_000)
        #expect(text("{{TimeStamp}}").contains("T"))
        #expect(text("{{Time}}").contains(":"))
    }
}
