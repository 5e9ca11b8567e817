/// Validates the release names that nodes exchange, such as `1.2.0`.
public enum SoftwareName {
    /// The maximum length of a name, in bytes.
    public static let lengthMax = 63

    /// Whether `text` is a valid name, which can be printed without escaping.
    public static func isValid(_ text: String) -> Bool {
        (1...lengthMax).contains(text.utf8.count)
            && text.utf8.allSatisfy {
                $0 > UInt8(ascii: " ") && $0 < 127 && $0 != UInt8(ascii: "\"")
            }
    }
}
