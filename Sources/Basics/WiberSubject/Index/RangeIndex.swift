public import WiberBase

/// The subjects of the messages in one range of sequences, which never changes
/// (docs/design/consumers.md#routines-and-searches).
///
/// It takes 2 bytes for each message, and 8 bytes more than its length for each distinct subject.
/// The messages may have been deleted.
public struct RangeIndex: Sendable {
    /// The maximum length of the range.
    public static let spanMax: UInt64 = 1 << 16

    /// The sequences that the index covers.
    public let range: Range<Sequence>
    /// The distinct subjects, in byte order.
    private let subjects: SubjectList
    /// The distance of each message from the start of the range, sorted by subject and distance.
    private let offsets: [UInt16]
    /// The position in ``offsets`` at which each subject starts, and finally their number.
    private let starts: [UInt32]

    /// The approximate memory in use, in bytes.
    public var byteCount: Int { 256 + subjects.byteCount + 2 * offsets.count + 4 * starts.count }

    /// Continues a walk for about `most` steps, and returns how many it has taken.
    ///
    /// `visit` gets each matching subject, with the ascending distances of its messages from the
    /// start of the range.
    public func advance(
        _ walk: inout SubjectWalk,
        most: Int,
        visit: (UnsafeRawBufferPointer, ArraySlice<UInt16>) -> Void
    ) -> Int {
        guard !walk.isDone else { return 1 }
        var steps = 4 + walk.position.count / 16
        var number = walk.position.withUnsafeBytes { subjects.position(of: $0) }
        let isLiteral = walk.prefixLength == nil
        walk.isDone = true
        subjects.text.withUnsafeBytes { text in
            while number < subjects.count {
                let subject = subjects.subject(number, in: text)
                guard isLiteral ? subject.isEqual(to: walk.pattern) : walk.sharesPrefix(subject)
                else {
                    return
                }
                if isLiteral || walk.matches(subject, steps: &steps) {
                    let found = offsets[Int(starts[number])..<Int(starts[number + 1])]
                    steps += found.count / 16
                    visit(subject, found)
                }
                number += 1
                if steps >= most, !isLiteral, number < subjects.count {
                    return walk.resume(at: Array(subjects.subject(number, in: text)))
                }
            }
        }
        return steps
    }

    /// Collects the messages of a range.
    public struct Builder {
        private let start: Sequence
        private let hash: KeyedHash
        /// The distinct subjects, in the order of their first messages.
        private var subjects = SubjectList()
        private var numbers = HashIndex()
        private var messages: [(offset: UInt16, subject: UInt16)] = []

        /// Starts an index at `start`, and hashes subjects with `seed`.
        public init(from start: Sequence, seed: UInt64) {
            self.start = start
            hash = KeyedHash(seed: seed)
        }

        /// The cost of the messages so far and of ``finish(before:)``, in steps.
        public var steps: Int { messages.count + 4 * subjects.count + subjects.text.count / 16 }

        /// Adds a message.
        ///
        /// - Precondition: It follows the earlier ones, within ``spanMax`` of the start.
        public mutating func add(_ sequence: Sequence, subject: UnsafeRawBufferPointer) {
            let hashed = hash(subject)
            let known = subjects.text.withUnsafeBytes { text in
                numbers.find(hashed) { subjects.subject($0, in: text).isEqual(to: subject) }
            }
            messages.append(
                (UInt16(sequence.rawValue - start.rawValue), UInt16(known ?? subjects.count))
            )
            guard known == nil else { return }
            numbers.insert(hashed, subjects.count)
            subjects.append(subject)
        }

        /// Returns the index, which covers all messages from the start to before `end`.
        public func finish(before end: Sequence) -> RangeIndex {
            var counts = [UInt32](repeating: 0, count: subjects.count)
            for message in messages { counts[Int(message.subject)] += 1 }
            var sorted = SubjectList(capacityOf: subjects)
            var starts: [UInt32] = [0]
            starts.reserveCapacity(subjects.count + 1)
            var next = counts
            subjects.text.withUnsafeBytes { text in
                let order = (0..<subjects.count).sorted {
                    subjects.subject($0, in: text).precedes(subjects.subject($1, in: text))
                }
                for number in order {
                    next[number] = starts[sorted.count]
                    starts.append(next[number] + counts[number])
                    sorted.append(subjects.subject(number, in: text))
                }
            }
            var offsets = [UInt16](repeating: 0, count: messages.count)
            for message in messages {
                offsets[Int(next[Int(message.subject)])] = message.offset
                next[Int(message.subject)] += 1
            }
            return RangeIndex(
                range: start..<end,
                subjects: sorted,
                offsets: offsets,
                starts: starts
            )
        }
    }

    private struct SubjectList: Sendable {
        /// All subjects, without separators.
        private(set) var text: [UInt8] = []
        /// The position in ``text`` at which each subject starts, and finally its length.
        private var starts: [UInt32] = [0]

        init() {}

        init(capacityOf other: SubjectList) {
            text.reserveCapacity(other.text.count)
            starts.reserveCapacity(other.starts.count)
        }

        var count: Int { starts.count - 1 }
        var byteCount: Int { text.count + 4 * starts.count }

        mutating func append(_ subject: UnsafeRawBufferPointer) {
            text.append(contentsOf: subject)
            starts.append(UInt32(text.count))
        }

        /// Returns a subject, where `bytes` are those of ``text``.
        func subject(_ number: Int, in bytes: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
            UnsafeRawBufferPointer(rebasing: bytes[Int(starts[number])..<Int(starts[number + 1])])
        }

        /// Returns the number of the first subject that does not precede `key`, in a sorted list.
        func position(of key: UnsafeRawBufferPointer) -> Int {
            text.withUnsafeBytes { bytes in
                var (low, high) = (0, count)
                while low < high {
                    let middle = (low + high) / 2
                    let isBefore = subject(middle, in: bytes).precedes(key)
                    if isBefore { low = middle + 1 } else { high = middle }
                }
                return low
            }
        }
    }
}
