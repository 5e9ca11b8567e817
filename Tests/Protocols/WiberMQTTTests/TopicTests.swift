import Testing
import WiberMQTT

@Suite("Topic names and filters as subjects")
struct TopicTests {
    private func subject(_ topic: String) -> String? {
        TopicMapping.subject(of: bytes(topic)).map(text)
    }
    private func topic(_ subject: String) -> String? {
        bytes(subject).withUnsafeBytes(TopicMapping.topic).map(text)
    }

    @Test(arguments: [
        // As on nats-server.
        ("a/b", "a.b"), ("/a", "/.a"), ("a/", "a./"), ("a//b", "a./.b"), ("a.b", "a//b"),
        ("/", "/./"), ("a*/>b", "a*.>b"), ("$SYS/é", "$SYS.é"),
        // nats-server refuses these, or does not escape them.
        ("a b", "a/%20b"), ("a\r\n", "a/%0D/%0A"), ("a/*", "a./%2A"), (">", "/%3E"),
        (".%20", "//%20"),
    ])
    func `a topic name and its subject map to each other`(name: String, wanted: String) {
        #expect(subject(name) == wanted)
        #expect(topic(wanted) == name)
    }

    @Test func `every topic name has a literal subject, and comes back unchanged`() throws {
        for name in combinations(of: ["a", "/", ".", " ", "*", ">", "%20"], lengthMax: 4) {
            let found = try #require(subject(name))
            let tokens = found.split(separator: ".", omittingEmptySubsequences: false)
            #expect(
                tokens.allSatisfy { !["", "*", ">"].contains($0) && !$0.contains(" ") },
                "\(name)"
            )
            #expect(topic(found) == name)
        }
    }

    @Test func `a subject cannot pose as the topic name of another subject`() {
        for name in ["admin/reboot", "a./b", "a/", "a/%2A", "a///b", "a+", "a.#", "/", ""] {
            #expect(topic(name) == nil, "\(name)")
        }
        #expect(fields("61 ff").withUnsafeBytes { TopicMapping.topic(of: $0) } == nil)
        for name in combinations(of: ["a", "/", ".a", "%20", "%2A"], lengthMax: 5)
        where name.first != "." {
            #expect(topic(name).flatMap(subject) ?? name == name)
        }
    }

    @Test func `the limit on length applies to the subject`() {
        #expect(subject(String(repeating: ".", count: 2_000))?.count == 4_000)
        #expect(subject(String(repeating: ".", count: 2_001)) == nil)
        let (dots, blanks) = (
            String(repeating: ".", count: 2_001), String(repeating: " ", count: 1_000)
        )
        for filter in [dots, dots + dots, "$share/\(blanks)/a"] {
            #expect(reason { _ = try TopicFilter(bytes(filter)) } == .invalidTopicFilter)
        }
    }

    @Test(arguments: [
        ("a/+", "a.*"), ("a/#", "a a.>"), ("#", ">"), ("+/#", "* *.>"), ("/#", "/ /.>"),
        ("+//+", "*./.*"), ("a.b/*", "a//b./%2A"), ("$share", "$share"), ("$share/g/a/#", "a a.>"),
        ("$share/g//", "/./"),
    ])
    func `a filter becomes one pattern or two`(filter: String, wanted: String) throws {
        #expect(try TopicFilter(bytes(filter)).subjects.map(text).joined(separator: " ") == wanted)
    }

    @Test(arguments: [
        "", "a#", "#/a", "a/#/", "a+", "+a/b", "$share/g", "$share/g/", "$share//a", "$share/+/a",
    ])
    func `a filter that MQTT does not allow is malformed`(filter: String) {
        #expect(reason { _ = try TopicFilter(bytes(filter)) } == .malformedPacket)
    }

    @Test func `the name of a shared subscription cannot inject a NATS operation`() throws {
        #expect(try TopicFilter(bytes("a/b")).share == nil)
        #expect(try TopicFilter(bytes("$share/workers.v1/a")).share == bytes("workers.v1"))
        #expect(try TopicFilter(bytes("$share/g 1\r\nPING/a")).share == bytes("g/%201/%0D/%0APING"))
    }

    @Test(arguments: [
        ("#", true), ("+/a", true), ("$share/g/#", true), ("$SYS/#", false), ("$SYS/+", false),
    ])
    func `a leading wildcard does not match a topic that starts with a dollar sign`(
        filter: String,
        hides: Bool
    ) throws {
        let filter = try TopicFilter(bytes(filter))
        #expect(bytes("$SYS.a").withUnsafeBytes(filter.hides) == hides)
        #expect(!bytes("a.$b").withUnsafeBytes(filter.hides))
    }
}
