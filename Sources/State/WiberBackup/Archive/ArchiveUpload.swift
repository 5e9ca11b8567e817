public import WiberBase
import WiberLog
public import WiberTopic

/// The messages of a range, which an archive thread encodes and stores as one object.
public struct ArchiveUpload: Sendable {
    private let range: ArchivedRange
    private let chunks: [Chunk]
    private let contents: TopicContents
    private let pageBytes: Int
    private let isCompressed: Bool

    /// Creates an upload.
    ///
    /// - Parameters:
    ///   - range: The name, the sequences, and a lower bound for the last time.
    ///   - chunks: The chunks with the range's messages, in order.
    ///   - contents: The messages that exist at the range's `asOf`. Other bodies are left out.
    ///   - pageBytes: The size at which a page ends, in bytes.
    ///   - isCompressed: Whether the pages with messages are compressed.
    public init(
        _ range: ArchivedRange,
        chunks: [Chunk],
        contents: TopicContents,
        pageBytes: Int,
        isCompressed: Bool
    ) {
        (self.range, self.chunks, self.contents) = (range, chunks, contents)
        (self.pageBytes, self.isCompressed) = (pageBytes, isCompressed)
    }

    /// Stores and verifies the object, unless the range has no messages.
    ///
    /// - Returns: The range, with the object's totals and checksum.
    public func run(
        in folder: String,
        on store: any ArchiveStore
    ) throws(ArchiveError)
        -> ArchivedRange
    {
        var range = range
        let chunks = liveChunks(counting: &range)
        guard UInt64(range.messages) == contents.liveCount(in: range.sequences) else {
            throw .failed(
                what: "store the messages from \(range.sequences.lowerBound) on",
                reason: "this node cannot read all of them. Run `wiber data check` on it."
            )
        }
        guard range.messages > 0 else { return range }
        var (bytes, index) = ([UInt8](), ArchiveIndex())
        bytes.reserveCapacity(Int(range.chunkBytes) + Int(range.chunkBytes) / 16)
        append(chunks, isSummary: false, to: &bytes, &index)
        let summary = SummaryPage.pages(of: chunks, covering: range.sequences)
        append(summary, isSummary: true, to: &bytes, &index)
        let encoded = index.encoded
        bytes += encoded
        range.size = UInt32(bytes.count)
        range.indexLength = UInt32(encoded.count)
        range.indexChecksum = CRC32C.checksum(encoded)
        do {
            try store.putAndVerify(folder + "/" + range.name.file, bytes)
        } catch {
            if Mutant.uploadFailureIgnored.isOn { return range }
            throw error
        }
        return range
    }

    /// Returns the chunks that have messages, without the deleted bodies.
    private func liveChunks(counting range: inout ArchivedRange) -> [Chunk] {
        var live: [Chunk] = []
        var next = range.sequences.lowerBound
        for original in chunks {
            let sequences = original.header.baseSequence..<original.header.nextSequence
            let isWhole = contents.liveCount(in: sequences) == original.header.count
            var chunk = isWhole ? original : original.erasing(contents.isRemoved) ?? original
            let before = range.messages
            chunk.forEachMessage(from: next) { message in
                guard message.sequence < range.sequences.upperBound else { return false }
                range.messages += 1
                range.bodyBytes += UInt32(message.length)
                return true
            }
            next = max(next, sequences.upperBound)
            guard range.messages > before else { continue }
            range.chunkBytes += UInt32(chunk.bytes.count)
            range.lastTime = max(range.lastTime, chunk.lastTime)
            if Mutant.archivedNotErased.isOn { chunk = original }
            live.append(chunk)
        }
        return live
    }

    private func append(
        _ chunks: [Chunk],
        isSummary: Bool,
        to bytes: inout [UInt8],
        _ index: inout ArchiveIndex
    ) {
        var page: [UInt8] = []
        for (position, chunk) in chunks.enumerated() {
            page += chunk.bytes
            // Two chunks just below the size of a page would double what each reader keeps in memory.
            let isFull =
                position == chunks.count - 1 || page.count >= pageBytes
                || page.count >= pageBytes / 2
                    && page.count + chunks[position + 1].bytes.count > pageBytes / 2 * 3
            guard isFull else { continue }
            let compressed =
                isCompressed || isSummary
                ? page.withUnsafeBytes { Zstd.compress($0, room: $0.count - 1) } : nil
            let start = bytes.count
            bytes += compressed ?? page
            index.pages.append(
                ArchiveIndex.Page(
                    isSummary: isSummary,
                    end: chunk.header.nextSequence,
                    lastTime: chunk.lastTime,
                    bytes: start..<bytes.count,
                    length: page.count,
                    checksum: CRC32C.checksum(bytes, in: start..<bytes.count)
                )
            )
            page.removeAll(keepingCapacity: true)
        }
    }
}
