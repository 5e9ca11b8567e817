import WiberBase
import WiberConsumer

extension ConsumerConfiguration {
    /// An estimate of the memory that a running consumer needs for these settings, in bytes.
    var memoryBytes: Int {
        var bytes =
            2_048 + ([description] + filters).reduce(0) { $0 + 256 + 3 * $1.utf8.count }
            + metadata.reduce(0) { $0 + 96 + 2 * ($1.key.utf8.count + $1.value.utf8.count) }
        // Each token of a wildcard filter is a node in the table of filters.
        for filter in filters
        where filter.utf8.contains(where: { $0 == UInt8(ascii: "*") || $0 == UInt8(ascii: ">") }) {
            bytes += 128 * filter.utf8.count { $0 == UInt8(ascii: ".") }
        }
        return bytes
    }
}
