import Testing
import WiberSubject

@Suite("Subject mappings")
struct SubjectMappingTests {
    private typealias Destination = SubjectMapping.Destination

    /// How often each result occurs if every lot is drawn once; `-` stands for a dropped message.
    private func shares(
        _ source: String,
        _ destinations: [Destination],
        of subject: String,
        in cluster: String = "east"
    ) throws -> [String: Int] {
        let rule = try SubjectMapping(source, to: destinations).resolved(for: cluster)
        var counts: [String: Int] = [:]
        for lot in UInt32(0)..<100 {
            switch Array(subject.utf8).withUnsafeBytes({ rule.apply(to: $0) { lot % $0 } }) {
            case .unchanged: counts[subject, default: 0] += 1
            case .changed(let bytes):
                counts[String(decoding: bytes, as: UTF8.self), default: 0] += 1
            case .dropped: counts["-", default: 0] += 1
            }
        }
        return counts
    }

    @Test func `the weights are percentages, and the rest keeps its subject`() throws {
        let destinations = [
            Destination("b.$1", weight: 30), Destination("c", weight: 0),
            Destination("d", weight: 1),
        ]
        #expect(try shares("a.*", destinations, of: "a.x") == ["b.x": 30, "d": 1, "a.x": 69])
    }

    @Test func `the rest is dropped if the source is a destination`() throws {
        #expect(
            try shares("a.>", [Destination("a.>", weight: 75)], of: "a.x") == ["a.x": 75, "-": 25]
        )
    }

    @Test func `the destinations of a cluster replace the others there`() throws {
        let destinations = [Destination("all"), Destination("west", weight: 60, cluster: "west")]
        #expect(try shares("a", destinations, of: "a") == ["all": 100])
        #expect(try shares("a", destinations, of: "a", in: "west") == ["west": 60, "a": 40])
    }

    @Test func `partitions equal those of nats-server, and random numbers are drawn`() throws {
        let partition = Destination("p.{{partition(1000,1,2)}}")
        #expect(try shares("*.*", [partition], of: "ab.cd") == ["p.533": 100])
        #expect(try shares("a", [Destination("{{random(2)}}")], of: "a") == ["0": 50, "1": 50])
        #expect(try shares("a", [Destination("{{random(0)}}")], of: "a") == ["0": 100])
    }

    @Test func `a message whose subject becomes too long is dropped`() throws {
        let long = String(repeating: "x", count: 2_048)
        #expect(try shares("*", [Destination("$1.$1")], of: long) == ["-": 100])
    }

    @Test func `an invalid rule is refused`() {
        let rules: [(String, [Destination])] = [
            ("", [Destination("b")]), ("a..b", [Destination("b")]), ("a", [Destination("")]),
            ("a.*", [Destination("b.*")]), ("a.>", [Destination("b")]), ("a", [Destination("$1")]),
            ("a", [Destination("b", weight: -1)]), ("a", [Destination("b", weight: .max)]),
            ("a", [Destination("b", weight: 60), Destination("c", weight: 41)]),
            ("a", [Destination("b", weight: 1), Destination("b", weight: 1)]),
        ]
        for (source, destinations) in rules {
            #expect(throws: SubjectMapping.Invalid.self) {
                try SubjectMapping(source, to: destinations)
            }
        }
    }
}
