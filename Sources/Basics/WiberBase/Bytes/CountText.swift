/// A number for people, with thousands separators, such as `1,234` or `1,234 messages`.
package struct CountText: CustomStringConvertible {
    package let description: String

    /// Formats a number, and the singular or the plural of a noun after it.
    package init(_ number: some BinaryInteger, _ noun: String? = nil) {
        let digits = Array(String(number.magnitude))
        var text = number < 0 ? "-" : ""
        for (index, digit) in digits.enumerated() {
            if index > 0, (digits.count - index).isMultiple(of: 3) { text += "," }
            text.append(digit)
        }
        description = text + (noun.map { " \($0)\(number == 1 ? "" : "s")" } ?? "")
    }
}
