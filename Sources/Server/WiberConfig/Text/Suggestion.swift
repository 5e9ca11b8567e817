/// Suggests corrections for misspelled names.
package enum Suggestion {
    /// The end of an error message: the closest known word, or a list of all of them.
    static func text(for word: String, among known: [String]) -> String {
        let best = known.map { ($0, distance(word.lowercased(), $0.lowercased())) }
            .min { $0.1 < $1.1 }
        if let best, best.1 <= max(1, word.count / 3) { return ". Did you mean '\(best.0)'?" }
        return ". Expected one of: \(known.joined(separator: ", "))."
    }

    /// The edit distance (optimal string alignment) between the first 64 characters of two strings.
    package static func distance(_ left: String, _ right: String) -> Int {
        let (left, right) = (Array(left.prefix(64)), Array(right.prefix(64)))
        var before: [Int] = []
        var above = Array(0...right.count)
        for (index, letter) in left.enumerated() {
            var row = [index + 1]
            for (column, other) in right.enumerated() {
                var best = above[column] + (letter == other ? 0 : 1)
                best = min(best, above[column + 1] + 1, row[column] + 1)
                if index > 0, column > 0, letter == right[column - 1], other == left[index - 1] {
                    best = min(best, before[column - 1] + 1)
                }
                row.append(best)
            }
            before = above
            above = row
        }
        return above[right.count]
    }
}
