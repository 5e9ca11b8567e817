/// Finds all messages in a range of sequences, with many requests at once.
///
/// Each request asks for the first message from a sequence on, so it also steps over a gap. The
/// unknown sequences are divided into lanes, and each round asks for the start of every lane. A
/// range without gaps takes one round.
struct SequenceSurvey {
    let end: UInt64
    /// The sorted ranges in which there may be further messages.
    private var unknown: [Range<UInt64>]

    init(_ range: Range<UInt64>) {
        end = range.upperBound
        unknown = range.isEmpty ? [] : [range]
    }

    /// The sequence before which all messages have been found.
    var knownEnd: UInt64 { unknown.first?.lowerBound ?? end }

    /// Returns at most `count` lanes, and none if the survey is complete.
    func lanes(_ count: Int) -> [Range<UInt64>] {
        let ranges = unknown.prefix(count)
        let parts = UInt64(max(1, count / max(1, ranges.count)))
        return ranges.flatMap { range in
            let width = (range.upperBound - range.lowerBound + parts - 1) / parts
            return stride(from: range.lowerBound, to: range.upperBound, by: Int(width)).map {
                $0..<min($0 + width, range.upperBound)
            }
        }
    }

    /// Records that `sequence` is the first message from the start of a lane on.
    ///
    /// - Returns: Whether the message is in the lane. Otherwise it belongs to a later one.
    mutating func record(_ sequence: UInt64, firstIn lane: Range<UInt64>) -> Bool {
        guard sequence >= lane.lowerBound,
            let index = unknown.lastIndex(where: { $0.contains(lane.lowerBound) })
        else { return false }
        let (range, knownEnd) = (unknown[index], min(sequence + 1, lane.upperBound))
        let rest = [range.lowerBound..<lane.lowerBound, knownEnd..<range.upperBound]
        unknown.replaceSubrange(index...index, with: rest.filter { !$0.isEmpty })
        return lane.contains(sequence)
    }
}
