import Foundation

extension Data {
    /// Whether a JSON text has no more values than the headers of a stored message can have.
    ///
    /// A decoder needs seconds, and many times the text's size, for millions of short values.
    var hasFewJSONValues: Bool {
        withUnsafeBytes { bytes in
            var (count, isInString, isEscaped) = (0, false, false)
            for byte in bytes {
                if isInString {
                    isInString = isEscaped || byte != UInt8(ascii: "\"")
                    isEscaped = !isEscaped && byte == UInt8(ascii: "\\")
                } else if byte == UInt8(ascii: "\"") {
                    isInString = true
                } else if byte == UInt8(ascii: ",") || byte == UInt8(ascii: "[") {
                    count += 1
                }
            }
            return count <= 1 << 15
        }
    }
}
