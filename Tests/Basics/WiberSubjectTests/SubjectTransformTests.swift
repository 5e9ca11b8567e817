import Testing
import WiberBase
import WiberSubject

@Suite("Subject transforms")
struct SubjectTransformTests {
    private func apply(
        _ source: String,
        _ destination: String,
        to subject: String
    ) throws -> String? {
        let transform = try SubjectTransform(
            .init(source: ByteString(source), destination: ByteString(destination))
        )
        let result = Array(subject.utf8).withUnsafeBytes { transform.apply(to: $0) }
        if let result, result.count <= SubjectTransform.lengthMax {
            let isCovered = result.withUnsafeBytes { result in
                transform.results.withUnsafeBytes { Subject.matches($0, result) }
            }
            #expect(isCovered)
        }
        return result.map { String(decoding: $0, as: UTF8.self) }
    }

    @Test func `a destination cannot make the node read a subject very often`() {
        let repeated = "{{partition(2" + String(repeating: ",1", count: 100) + ")}}"
        for destination in [repeated, "{{split(1,\(String(repeating: "a", count: 100)))}}"] {
            #expect(throws: SubjectTransform.Invalid.self) { try apply("*", destination, to: "a") }
        }
    }

    /// The results are those of nats-server 2.15.
    @Test(arguments: [
        ("$2.$1", "b.12345"), ("$KV.{{ Wildcard( 2 ) }}", "$KV.b"),
        ("{{partition(100,1)}}.{{partition(100, 1, 2)}}.{{partition(100)}}", "24.86.19"),
        ("{{partition(0,1)}}", "0"),
        ("{{splitFromLeft(1,2)}}", "12.345"), ("{{splitfromright(1,2)}}", "123.45"),
        ("{{sliceFromLeft(1,2)}}", "12.34.5"), ("{{SliceFromRight(1,2)}}", "1.23.45"),
        ("{{left(1,2)}}.{{right(1,2)}}", "12.45"),
        ("{{left(1,9)}}.{{splitFromLeft(1,0)}}", "12345.12345"),
        ("{{split(1,3)}}", "12.45"), ("{{split(1,12)}}", "345"),
    ])
    func `each function maps its token`(destination: String, result: String) throws {
        #expect(try apply("s.*.*", destination, to: "s.12345.b") == result)
    }

    @Test func `a rule applies only to the subjects that match`() throws {
        #expect(try apply("a.*.>", "b.$1.>", to: "a.1.2.3") == "b.1.2.3")
        #expect(try apply("", "b.>", to: "a.1") == "b.a.1")
        #expect(try apply("a.*", "", to: "a.1") == "a.1")
        #expect(try apply("a.*", "b", to: "a.1.2") == nil)
        #expect(try apply(">", "b.>", to: "a..b") == nil)
    }

    @Test func `a result has no empty token, and its length is bounded`() throws {
        #expect(try apply("*", "{{split(1,-)}}", to: "--a--b-") == "a.b")
        #expect(try apply("*", "{{split(1,-)}}", to: "--") == "--")
        let destination = Array(repeating: "$1", count: 1_000).joined(separator: ".")
        let result = try apply("*", destination, to: String(repeating: "x", count: 4_000))
        #expect(result?.utf8.count == 8_001)
    }

    @Test(arguments: [
        "$0", "$2", "$-1", "*", "a..b", "a.>", "a b", "{{wildcard()}}", "{{wildcard(1,1)}}",
        "{{wildcard(x)}}", "{{partition(-1,1)}}", "{{partition(4294967296,1)}}", "{{left(1)}}",
        "{{split(1,)}}", "{{random(3)}}", "{{()}}", "{{)(}}", "{{x}}",
    ])
    func `an invalid destination is refused`(destination: String) {
        #expect(throws: SubjectTransform.Invalid.self) { try apply("a.*", destination, to: "a.b") }
    }
}
