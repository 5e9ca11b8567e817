import WiberBase

/// The `MSG` lines that an event-time subscription holds back.
///
/// Lines are appended to pages, each behind its 32-bit length. A page is reused once all of its
/// lines have left. A tag is a page's number in the high 16 bits, and an offset in the low 16.
struct HeldLines {
    /// No line starts beyond this offset, so that offsets fit a tag.
    private static let pageSize = 60 << 10
    private static let lengthSize = 4

    private struct Page {
        var bytes: [UInt8] = []
        var lineCount = 0
    }

    private var pages = [Page()]
    private var freePages: [Int] = []
    private var current = 0
    /// The bytes in all pages that are in use.
    private(set) var byteCount = 0

    /// The tag that the next line will get.
    var nextTag: UInt32 { UInt32(truncatingIfNeeded: current << 16 | pages[current].bytes.count) }

    /// Adds the line that `write` appends.
    mutating func add(_ write: (inout [UInt8]) -> Void) {
        let start = pages[current].bytes.count
        pages[current].bytes.appendInteger(UInt32(0))
        write(&pages[current].bytes)
        let end = pages[current].bytes.count
        pages[current].bytes.setInteger(UInt32(end - start - Self.lengthSize), at: start)
        pages[current].lineCount += 1
        byteCount += end - start
        guard end >= Self.pageSize else { return }
        current = freePages.popLast() ?? pages.count
        if current == pages.count { pages.append(Page()) }
    }

    /// Appends a line to `out`.
    func copy(_ tag: UInt32, into out: inout [UInt8]) {
        pages[Int(tag >> 16)].bytes.withUnsafeBytes { page in
            let start = Int(tag & 0xffff) + Self.lengthSize
            let length = page.loadUnaligned(
                fromByteOffset: start - Self.lengthSize,
                as: UInt32.self
            )
            let end = start + Int(UInt32(littleEndian: length))
            out.append(contentsOf: UnsafeRawBufferPointer(rebasing: page[start..<end]))
        }
    }

    /// Removes a line, and frees its page if no other line uses it.
    mutating func remove(_ tag: UInt32) {
        let number = Int(tag >> 16)
        pages[number].lineCount -= 1
        guard pages[number].lineCount == 0 else { return }
        let size = pages[number].bytes.count
        byteCount -= size
        pages[number].bytes.removeAll(
            keepingCapacity: freePages.count < 4 && size < 2 * Self.pageSize
        )
        if number != current { freePages.append(number) }
        if byteCount == 0, pages.count > 1 { self = HeldLines() }
    }
}
