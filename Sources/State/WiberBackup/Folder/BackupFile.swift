public import WiberBase

/// The names of files in a backup's folder.
public enum BackupFile {
    /// The file that lists the topics, which is written last.
    public static let contents = "contents.wbk"
    /// The file with the stored users of all accounts.
    public static let users = "users.wbk"
    /// The suffix of a file that is still being written.
    public static let temporarySuffix = ".partial"
    /// The maximum length of a name without suffixes, in bytes; file systems allow 255.
    private static let lengthMax = 200

    /// The file name for a topic, given its index in the backup.
    ///
    /// Lowercase letters, digits, `_` and `-` are kept, and all other bytes become `%XX`. A name
    /// therefore cannot be a path, or collide with another on a case-insensitive file system. A
    /// name that is too long is truncated and gets the index as a suffix.
    public static func name(of topic: some UTF8Text, index: Int) -> String {
        var name = "topic-"
        for byte in topic.utf8 {
            switch byte {
            case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "0")...UInt8(ascii: "9"),
                UInt8(ascii: "_"), UInt8(ascii: "-"):
                name.unicodeScalars.append(Unicode.Scalar(byte))
            default:
                let digits = String(byte, radix: 16, uppercase: true)
                name += "%" + (digits.count < 2 ? "0" : "") + digits
            }
        }
        if name.utf8.count > lengthMax {
            name = String(decoding: name.utf8.prefix(lengthMax - 20), as: UTF8.self) + "~\(index)"
        }
        return name + ".wbk"
    }
}
