/// Formats a count with its noun.
package enum Plural {
    /// Returns text such as `1 node` or `3 nodes`; `many` is an irregular plural.
    package static func of(
        _ count: some BinaryInteger,
        _ one: String,
        _ many: String? = nil
    ) -> String {
        "\(count) \(count == 1 ? one : many ?? one + "s")"
    }
}
