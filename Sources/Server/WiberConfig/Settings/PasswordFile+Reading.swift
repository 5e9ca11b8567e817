import Foundation
import WiberAuth

extension PasswordFile {
    /// The longest file, in bytes.
    private static let lengthMax = 64 << 20

    /// Reads the file that a `users_file` key names.
    ///
    /// - Throws: An error that has the path and the line, but no text of the file.
    static func read(_ path: String) throws(OptionError) -> PasswordFile {
        guard let bytes = contents(of: path) else {
            throw OptionError(
                "Cannot read users from \(path). Check that the file exists and is readable."
            )
        }
        guard bytes.count <= lengthMax else {
            throw OptionError("\(path) exceeds \(lengthMax >> 20) MiB. Divide it.")
        }
        do {
            return try PasswordFile(bytes)
        } catch {
            throw OptionError("\(path):\(error.line): \(error.text).")
        }
    }

    private static func contents(of path: String) -> [UInt8]? {
        do {
            let file = try FileHandle(forReadingFrom: URL(filePath: path))
            let data: Data = try file.read(upToCount: lengthMax + 1) ?? Data()
            return [UInt8](data)
        } catch {
            return nil
        }
    }
}
