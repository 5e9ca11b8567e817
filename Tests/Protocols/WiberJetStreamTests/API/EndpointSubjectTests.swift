import Testing
import WiberBase
import WiberJetStream

@Suite("Building the subject of an endpoint")
struct EndpointSubjectTests {
    @Test(arguments: Endpoint.allCases)
    func `a built subject is parsed as its endpoint`(endpoint: Endpoint) {
        let subject =
            switch endpoint.row.arguments {
            case .none: endpoint.subject()
            case .stream: endpoint.subject("s")
            case .consumer: endpoint.subject("s", "c")
            case .streamAndMore: endpoint.subject("s", "c", "1")
            }
        let parsed = Array(subject.utf8).withUnsafeBytes { JetStreamSubject($0)?.endpoint }
        #expect(parsed == endpoint)
    }

    @Test func `a path has no root, and bytes stay as they are`() {
        #expect(Endpoint.consumerInfo.path(ByteString("s"), "c") == "CONSUMER.INFO.s.c")
        let name: [UInt8] = [0xFF]
        let expected = Array("$JS.API.DIRECT.GET.".utf8) + name
        #expect(Endpoint.directGet.subject(bytes: [name]) == expected)
    }
}
