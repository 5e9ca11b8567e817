import Glibc
import WiberBase

/// The lines of a file or a pipe, without a byte order mark, blank lines and trailing blanks.
struct ImportInput {
    /// The longest line in bytes, which fits the largest message in Base64.
    private static let lineLengthMax = 128 << 20
    private static let readLength = 256 << 10
    private static let byteOrderMark: [UInt8] = [0xef, 0xbb, 0xbf]

    private let descriptor: Int32
    private let name: String
    /// `buffer[start...]` is not consumed yet, and `buffer[start..<scanned]` has no line feed.
    private var buffer: [UInt8] = []
    private var start = 0
    private var scanned = 0
    private var isAtEnd = false

    /// The number of the last line that ``next(waits:)`` has returned, from 1.
    private(set) var number = 0
    /// The number of bytes up to the end of that line.
    private(set) var offset = 0
    /// Whether the input has ended within that line.
    private(set) var lacksLineFeed = false

    /// `name` stands for the input in errors.
    init(_ descriptor: Int32, name: String) { (self.descriptor, self.name) = (descriptor, name) }

    /// Returns the next line; `nil` at the end, or if a pipe has none and `waits` is `false`.
    mutating func next(waits: Bool) throws -> [UInt8]? {
        while true {
            let newline = buffer.withUnsafeBytes {
                ByteSearch.firstIndex(of: UInt8(ascii: "\n"), in: $0, from: scanned)
            }
            guard let end = newline ?? (isAtEnd && start < buffer.count ? buffer.count : nil) else {
                scanned = buffer.count
                guard !isAtEnd, try fill(waits: waits) else { return nil }
                continue
            }
            var line = buffer[start..<end]
            let following = min(end + 1, buffer.count)
            (number, offset, lacksLineFeed) = (
                number + 1, offset + following - start, newline == nil
            )
            (start, scanned) = (following, following)
            // Files that were joined can have a mark on any line.
            if line.starts(with: Self.byteOrderMark) { line = line.dropFirst(3) }
            while let last = line.last, last == 13 || last == 32 || last == 9 { line.removeLast() }
            if !line.isEmpty { return Array(line) }
        }
    }

    /// Returns the error for a problem with the input.
    func failure(_ reason: String) -> ClientError { .file(path: name, reason: reason) }

    /// Reads once, and returns `false` if that would wait although it must not.
    private mutating func fill(waits: Bool) throws -> Bool {
        var request = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
        guard poll(&request, 1, waits ? -1 : 0) > 0 else { return waits }
        buffer.removeFirst(start)
        (start, scanned) = (0, scanned - start)
        let length = buffer.count
        guard length <= Self.lineLengthMax else {
            throw failure("Line \(number + 1) is longer than 128 MiB. Each line is one message.")
        }
        buffer += repeatElement(0, count: Self.readLength)
        let (count, code) = buffer.withUnsafeMutableBytes { [descriptor] bytes in
            (read(descriptor, bytes.baseAddress?.advanced(by: length), Self.readLength), errno)
        }
        buffer.removeLast(Self.readLength - max(0, count))
        guard count >= 0 || code == EINTR || code == EAGAIN else {
            throw failure("\(String(cString: strerror(code))).")
        }
        isAtEnd = count == 0
        return true
    }
}
