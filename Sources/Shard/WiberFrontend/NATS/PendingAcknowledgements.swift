import WiberBase
import WiberSubject

/// The topics and reply subjects of a client's stored publishes that await their outcome.
///
/// Publishes are numbered from 0 on each connection, and may be answered in any order. The subjects
/// share one buffer, so that a publish allocates nothing.
struct PendingAcknowledgements {
    fileprivate struct Entry {
        let group: GroupID
        /// The place of the reply subject, counted from the connection's first; empty for none.
        let reply: Range<Int>
        var isDelayed = false
        var omitsClocks = false
        var isAnswered = false
    }

    /// The capacity that an idle connection keeps, in bytes.
    private static let keptBytes = 1 << 10

    private var entries = RingBuffer<Entry>()
    private var firstNumber: UInt64 = 0
    private var subjects: [UInt8] = []
    /// The place of the first byte of `subjects`.
    private var base = 0
    /// The match of the last reply subject, in the table of the client's account.
    var lastMatch = PrefixMatch()

    /// The number of publishes from the oldest unanswered one on.
    var count: Int { entries.count }
    var isEmpty: Bool { entries.isEmpty }
    var nextNumber: UInt64 { firstNumber + UInt64(entries.count) }
    /// The total length of their reply subjects.
    var byteCount: Int { entries.first.map { base + subjects.count - $0.reply.lowerBound } ?? 0 }
    /// ``count`` and ``byteCount``, in one access.
    var load: (count: Int, bytes: Int) { (count, byteCount) }

    mutating func append(
        _ group: GroupID,
        _ run: UnsafeBufferPointer<NATSPublish>,
        withReplies: Bool
    ) {
        for publish in run {
            let start = base + subjects.count
            if withReplies, let reply = publish.reply { subjects.append(contentsOf: reply) }
            entries.append(Entry(group: group, reply: start..<(base + subjects.count)))
        }
    }

    /// Marks the newest publish as one that goes to the delay queue of its topic.
    mutating func markDelayed() { entries[entries.count - 1].isDelayed = true }

    /// Marks those of the newest publishes that have not asked for clocks with a clock's header.
    mutating func omitUnwantedClocks(_ run: some Collection<PublishOptions>) {
        for (index, options) in zip((entries.count - run.count)..., run) {
            entries[index].omitsClocks = !options.has(.after) && !options.has(.lamport)
        }
    }

    func omitsClocks(_ number: UInt64) -> Bool { entries[Int(number - firstNumber)].omitsClocks }

    /// Adds the envelope of a batch, which answers its client itself, and returns its number.
    mutating func appendEnvelope(_ group: GroupID) -> UInt64 {
        let end = base + subjects.count
        entries.append(Entry(group: group, reply: end..<end))
        return firstNumber + UInt64(entries.count - 1)
    }

    func target(of number: UInt64) -> (group: GroupID, isDelayed: Bool) {
        let entry = entries[Int(number - firstNumber)]
        return (entry.group, entry.isDelayed)
    }

    /// The fields, which are much cheaper to copy one by one than as a whole.
    fileprivate var parts: (RingBuffer<Entry>, firstNumber: UInt64, [UInt8], base: Int) {
        mutating get { (entries, firstNumber, subjects, base) }
    }

    /// Forgets publishes that have been answered.
    mutating func remove(_ numbers: Range<UInt64>) {
        for number in numbers {
            let index = Int(number - firstNumber)
            invariant(!entries[index].isAnswered, "a publish is answered once")
            entries[index].isAnswered = true
        }
        while entries.first?.isAnswered == true {
            entries.popFirst()
            firstNumber += 1
        }
        let unused = subjects.count - byteCount
        guard unused >= byteCount else { return }
        base += unused
        if subjects.capacity > Self.keptBytes {
            subjects = Array(subjects[unused...])
        } else {
            subjects.removeFirst(unused)
        }
    }
}

extension NATSClient {
    /// Calls `visit` with each of these pending publishes that has a reply subject.
    @inline(__always)
    func visitReplies(_ numbers: Range<UInt64>, _ visit: (UInt64, UnsafeRawBufferPointer) -> Void) {
        let (entries, firstNumber, subjects, base) = acknowledgements.parts
        subjects.withUnsafeBytes { bytes in
            for number in numbers {
                let place = entries[Int(number - firstNumber)].reply
                let reply = bytes[(place.lowerBound - base)..<(place.upperBound - base)]
                if !reply.isEmpty { visit(number, .init(rebasing: reply)) }
            }
        }
    }
}
