/// The operations that `jetstream/key_value_history.py` has reported.
///
/// A key's revisions give the order of its writes. The history is therefore linearizable if that
/// order agrees with real time, with the values that were read, and with the expected revisions.
struct KeyValueHistory {
    struct Operation {
        enum Kind: String { case begin, write, refused, read }

        var kind: Kind
        let key: Int
        let value: Int
        let expected: Int
        let start: Int
        var end: Int
        var revision: Int
    }

    private(set) var operations: [Operation] = []

    /// Parses the complete lines of the output.
    init(_ output: String) throws {
        for line in output.split(separator: "\n", omittingEmptySubsequences: false).dropLast() {
            let words = line.split(separator: " ")
            let numbers = words.dropFirst().compactMap { Int($0) }
            guard numbers.count == 6, let kind = Operation.Kind(rawValue: String(words[0])) else {
                throw UnexpectedReply(request: "the history", reply: String(line))
            }
            operations.append(
                Operation(
                    kind: kind,
                    key: numbers[0],
                    value: numbers[1],
                    expected: numbers[2],
                    start: numbers[3],
                    end: numbers[4],
                    revision: numbers[5]
                )
            )
        }
    }

    func count(of kind: Operation.Kind) -> Int { operations.count { $0.kind == kind } }

    /// The reasons why the history is not linearizable.
    var violations: [String] {
        Dictionary(grouping: operations, by: \.key).values.flatMap(Self.violations)
    }

    private static func violations(ofKey all: [Operation]) -> [String] {
        var found: [String] = []
        // The last line about each value says what became of its write.
        var writes: [Int: Operation] = [:]
        for operation in all where operation.kind != .read { writes[operation.value] = operation }
        for read in all where read.kind == .read && read.revision > 0 {
            if var write = writes[read.value], write.kind == .begin {
                (write.kind, write.end, write.revision) = (.write, .max, read.revision)
                writes[read.value] = write
            }
            let write = writes[read.value]
            if write?.kind != .write || write?.revision != read.revision
                || read.end < write?.start ?? 0
            {
                found.append("\(read) does not match the write \(String(describing: write))")
            }
        }
        let stored = writes.values.filter { $0.kind == .write }.sorted { $0.revision < $1.revision }
        for (previous, write) in zip(stored, stored.dropFirst())
        where previous.revision == write.revision
            || write.expected > 0 && write.expected != previous.revision
        {
            found.append("\(write) cannot follow \(previous)")
        }
        for refusal in all where refusal.kind == .refused && refusal.revision == refusal.expected {
            found.append("\(refusal) had the right revision")
        }
        return found
            + realTimeViolations(stored + all.filter { [.read, .refused].contains($0.kind) })
    }

    /// No operation may see less than one that had ended before it began, and a write sees more.
    private static func realTimeViolations(_ operations: [Operation]) -> [String] {
        var ended = operations.sorted { $0.end < $1.end }[...]
        var newest: Operation?
        var found: [String] = []
        for operation in operations.sorted(by: { $0.start < $1.start }) {
            while let next = ended.first, next.end < operation.start {
                if next.revision >= newest?.revision ?? 0 { newest = next }
                ended.removeFirst()
            }
            if let newest, operation.revision < newest.revision + (operation.kind == .write ? 1 : 0)
            {
                found.append("\(operation) began after \(newest) had ended")
            }
        }
        return found
    }
}
