import Foundation

extension ConfigurationValue {
    /// The value itself or, if `key` ends with `_file`, the only line of the file that it names.
    func secret(for key: String) throws(OptionError) -> String {
        guard key.hasSuffix("_file") else { return try secret() }
        let path = try secret()
        guard let data = try? FileHandle(forReadingAtPath: path)?.read(upToCount: 2_048),
            let text = String(data: data, encoding: .utf8)
        else {
            throw OptionError(
                "cannot read \(path). Check that the file exists, is readable and is not empty"
            )
        }
        let line = text.trimmingCharacters(in: .newlines).utf8
        guard 1...1_024 ~= line.count, line.allSatisfy({ $0 >= 32 && $0 != 127 }) else {
            throw OptionError("expected a file with one line of at most 1,024 bytes")
        }
        return String(line)
    }
}
