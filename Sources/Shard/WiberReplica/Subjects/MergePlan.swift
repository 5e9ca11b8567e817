/// Chooses the index files to merge, so that their number stays logarithmic in their total size.
enum MergePlan {
    /// The number of files that one merge takes.
    ///
    /// A merge that is late takes more files at once, and so catches up.
    static let inputCounts = 4...16

    /// Returns the groups of adjacent files that should merge, given the files' sizes in bytes.
    ///
    /// A tier ends with the newest file that has over a third of the largest remaining size. A small
    /// file between larger ones therefore joins their tier, and cannot be left behind.
    static func groups(of sizes: [Int], bytesMax: Int) -> [Range<Int>] {
        var groups: [Range<Int>] = []
        for var rest in sizes.split(whereSeparator: { $0 > bytesMax / inputCounts.lowerBound }) {
            while let largest = rest.max(), let last = rest.lastIndex(where: { 3 * $0 > largest }) {
                var inputs = rest[...last].prefix(inputCounts.upperBound)
                while inputs.reduce(0, +) > bytesMax { inputs.removeLast() }
                if inputs.count >= inputCounts.lowerBound { groups.append(inputs.indices) }
                rest = rest[(last + 1)...]
            }
        }
        return groups
    }
}
