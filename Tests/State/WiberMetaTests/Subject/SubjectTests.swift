import Testing
import WiberBase
import WiberMeta

@Suite("Which topic captures a subject")
struct SubjectTests {
    @Test(arguments: [
        ("orders", "orders", true), ("orders", "orders.eu", false),
        ("orders.*", "orders.eu", true), ("orders.*", "orders", false),
        ("orders.*", "orders.eu.berlin", false), ("orders.>", "orders.eu.berlin", true),
        ("orders.>", "orders", false), (">", "orders", true), (">", "a.b.c", true),
        ("*", "orders", true), ("*", "a.b", false), ("*.eu", "orders.eu", true),
        ("*.eu", "orders.us", false), ("a.*.c", "a.b.c", true), ("a.*.c", "a.b.d", false),
        ("a.>.c", "a.b.c", false), ("a.b", "a.B", false), ("", "a", false),
    ])
    func `a pattern matches token by token`(pattern: String, subject: String, isMatch: Bool) {
        var state = MetaState.formed()
        state.create(topic("t", [pattern]), replicas: 1, at: 5)
        #expect(
            state.group(capturing: ByteString(subject), in: .global) == (isMatch ? GroupID(5) : nil)
        )
    }

    @Test(arguments: ["", ".", "a.", ".a", "a..b", "a.*", "a.>", ">"])
    func `no topic captures an invalid subject`(subject: String) {
        var state = MetaState.formed()
        state.create(topic("t", [">", "*", "*.*", "a.>", ""]), replicas: 1, at: 5)
        #expect(state.group(capturing: ByteString(subject), in: .global) == nil)
    }

    @Test func `a check for overlaps agrees with comparing each pair`() {
        var random = RandomSource(seed: 1)
        func pattern() -> [String] {
            let stem = random.next() % 4 == 0 ? Array(repeating: "a", count: 6) : []
            let tokens = (0...random.next() % 4).map { _ in
                ["a", "b", "c", "*"][Int(random.next() % 4)]
            }
            return stem + tokens + (random.next() % 4 == 0 ? [">"] : [])
        }
        func overlap(_ one: [String], _ other: [String]) -> Bool {
            for (left, right) in zip(one, other) {
                if left == ">" || right == ">" { return true }
                if left != right, left != "*", right != "*" { return false }
            }
            return one.count == other.count
        }
        for _ in 0..<500 {
            let (old, new) = ([pattern(), pattern(), pattern()], [pattern(), pattern()])
            var state = MetaState.formed()
            state.create(topic("t", old.map { $0.joined(separator: ".") }), replicas: 1, at: 5)
            let expected = old.contains { one in new.contains { overlap(one, $0) } }
            #expect(
                state.overlaps(
                    new.map { ByteString($0.joined(separator: ".")) },
                    in: .global,
                    except: nil
                )
                    == expected
            )
        }
    }

    @Test func `a check for overlaps is refused only if no index can shorten it`() {
        func refusal(old: (Int) -> String, new: (Int) -> String) -> String? {
            var state = MetaState.formed()
            state.create(topic("t", (0..<1_024).map(old)), replicas: 1, at: 5)
            return state.refusal(of: .createTopic(topic("u", (0..<1_024).map(new)), replicas: []))?
                .text
        }
        #expect(refusal(old: { "a.\($0).x" }, new: { "a.*.y\($0)" }) == nil)
        let stem = String(repeating: "a.", count: 200)
        let text = refusal(old: { stem + "x\($0)" }, new: { stem + "y\($0)" })
        #expect(text?.contains("reasonable time") == true)
    }

    @Test func `the oldest matching topic captures the subject`() {
        var state = MetaState.formed()
        state.create(topic("late", ["a.b"]), replicas: 1, at: 9)
        state.create(topic("later", [">"]), replicas: 1, at: 10)
        #expect(state.group(capturing: "a.b", in: .global) == GroupID(9))
        #expect(state.group(capturing: "a.c", in: .global) == GroupID(10))
        var other = MetaState.formed()
        other.create(topic("late", [">"]), replicas: 1, at: 9)
        other.create(topic("later", ["a.b"]), replicas: 1, at: 10)
        #expect(other.group(capturing: "a.b", in: .global) == GroupID(9))
        _ = other.apply(.deleteTopic(GroupID(9)), at: LogIndex(11))
        #expect(other.group(capturing: "a.b", in: .global) == GroupID(10))
    }

    @Test(arguments: UInt64(1)...20)
    func `the index agrees with a linear search`(seed: UInt64) {
        var random = RandomSource(seed: seed)
        var state = MetaState.formed()
        var patterns: [(GroupID, [String])] = []
        for index in UInt64(2)..<40 {
            let pattern = text(&random, from: ["a", "b", "c", "*", "a", "b"], end: ">")
            state.create(topic("t\(index)", [pattern]), replicas: 1, at: index)
            patterns.append((GroupID(index), pattern.split(separator: ".").map(String.init)))
        }
        for _ in 0..<200 {
            let subject = text(&random, from: ["a", "b", "c", "d"], end: "a")
            let tokens = subject.split(separator: ".").map(String.init)
            let expected = patterns.first { matches($0.1[...], tokens[...]) }?.0
            #expect(
                state.group(capturing: ByteString(subject), in: .global) == expected,
                "\(subject)"
            )
        }
    }

    @Test(arguments: [1, 6, 8])  // A pattern must not start with a wildcard.
    func `two patterns overlap exactly if a subject matches both`(prefixLength: Int) {
        var random = RandomSource(seed: 1)
        let prefix = String(repeating: "p.", count: prefixLength)
        var subjects: [[String]] = []
        var longest: [[String]] = [Array(repeating: "p", count: prefixLength)]
        for _ in 0..<4 {
            longest = longest.flatMap { [$0 + ["a"], $0 + ["b"]] }
            subjects += longest
        }
        for _ in 0..<100 {
            let pair = (0..<2).map { _ in prefix + text(&random, from: ["a", "b", "*"], end: ">") }
            let patterns = pair.map { $0.split(separator: ".").map(String.init) }
            let overlaps = subjects.contains { subject in
                patterns.allSatisfy { matches($0[...], subject[...]) }
            }
            var state = MetaState.formed()
            state.create(topic("one", [pair[0]]), replicas: 1, at: 5)
            let refusal = state.refusal(of: .createTopic(topic("two", [pair[1]]), replicas: []))?
                .text
            #expect((refusal != nil) == overlaps, "\(pair)")
        }
    }

    private func text(_ random: inout RandomSource, from words: [String], end: String) -> String {
        var tokens = (0..<Int.random(in: 1...4, using: &random)).map { _ in
            words.randomElement(using: &random) ?? "a"
        }
        if random.next() % 3 == 0 { tokens[tokens.count - 1] = end }
        return tokens.joined(separator: ".")
    }

    /// A simple recursive matcher, for comparison.
    private func matches(_ pattern: ArraySlice<String>, _ tokens: ArraySlice<String>) -> Bool {
        guard let part = pattern.first else { return tokens.isEmpty }
        guard let token = tokens.first else { return false }
        if part == ">" { return pattern.count == 1 }
        return (part == "*" || part == token) && matches(pattern.dropFirst(), tokens.dropFirst())
    }
}
