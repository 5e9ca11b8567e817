import WiberBase
import WiberManagementAPI

/// The place of an imported message in its file, by which a repeated import resumes.
///
///     import-<file>-<base>-<count>-<checksum>
///
/// All numbers are hexadecimal. The text is the message's ID, or the value of ``header`` if the
/// message has an ID of its own.
struct ImportMark: Equatable {
    static let header = "Import-Id"
    private static let prefix = "import-"

    /// A hash of the file's first message, which is known before a pipe has ended.
    let file: UInt64
    /// The topic's last sequence when the import first began, so that a later one has other IDs.
    var base: UInt64 = 0
    /// The number of messages in the file, up to and including this one.
    private(set) var count: UInt64 = 0
    /// The CRC-32C of their lines.
    private(set) var checksum: UInt32 = 0

    /// Creates the mark before the first message of a file.
    init(firstLine: [UInt8]) {
        var hash = SipHash(key: (0, 0))
        for byte in firstLine { hash.absorb(UInt64(byte)) }
        file = hash.finish(rest: 0, count: UInt64(firstLine.count))
    }

    init?(text: String) {
        guard text.utf8.starts(with: Self.prefix.utf8) else { return nil }
        let words = text.utf8.dropFirst(Self.prefix.utf8.count).split(separator: UInt8(ascii: "-"))
        let numbers = words.compactMap { UInt64(Substring($0), radix: 16) }
        guard words.count == 4, numbers.count == 4, let checksum = UInt32(exactly: numbers[3])
        else { return nil }
        (file, base, count, self.checksum) = (numbers[0], numbers[1], numbers[2], checksum)
    }

    /// Finds the mark of a stored message.
    init?(of message: StoredMessage) {
        var text = message.headers?[Self.header]?.first
        if let block = message.headersBase64?.withBytes({ Base64.decode($0) }) {
            text = block.withUnsafeBytes { block in
                Self.header.withBytes { NATSHeaders.valueOrEmpty(of: $0, in: block) }
                    .map { String(decoding: $0, as: UTF8.self) }
            }
        }
        guard let text = text ?? message.id else { return nil }
        self.init(text: text)
    }

    var text: [UInt8] {
        var text: [UInt8] = []
        text.reserveCapacity(64)
        text.appendText(Self.prefix)
        for number in [file, base, count, UInt64(checksum)] {
            for digit in (0..<max(1, 16 - number.leadingZeroBitCount / 4)).reversed() {
                let value = UInt8(number >> UInt64(4 * digit) & 15)
                text.append(value + (value < 10 ? UInt8(ascii: "0") : UInt8(ascii: "a") - 10))
            }
            text.append(UInt8(ascii: "-"))
        }
        text.removeLast()
        return text
    }

    /// Moves on to the message in the next line.
    mutating func advance(over line: [UInt8]) {
        count += 1
        checksum = line.withUnsafeBytes { CRC32C.checksum($0, from: checksum) }
    }

    /// Returns a message without the mark and the condition that an import has added, if any.
    static func removed(from message: StoredMessage) -> StoredMessage {
        guard let id = message.id, Self(of: message) != nil else { return message }
        var message = message
        var names = [header, Header.expectedID.description, Header.expectedTopic.description]
        if Self(text: id) != nil {
            message.id = nil
            names.append(Header.id.description)
        }
        for name in names { message.headers?[name] = nil }
        if message.headers?.isEmpty == true { message.headers = nil }
        if let block = message.headersBase64?.withBytes({ Base64.decode($0) }) {
            let lines = block.split(separator: 10, omittingEmptySubsequences: false)
            let kept = lines.filter { line in !names.contains { line.starts(with: "\($0):".utf8) } }
            let text = Base64.encode(Array(kept.joined(separator: [10])))
            message.headersBase64 = String(decoding: text, as: UTF8.self)
        }
        return message
    }
}
