public import WiberBase

/// The place of one message in a segment file, and what the table of its chunk states about it.
public struct MessagePlace: Sendable {
    /// Reads like ``Disk/readCached(_:at:count:)``, and therefore never blocks.
    public typealias Reader = (_ path: String, _ offset: Int, _ count: Int) -> [UInt8]?

    let path: String
    /// The offset of the body in the file.
    let offset: Int
    let checksum: UInt32
    /// The size of the body, in bytes.
    public let length: Int
    /// The message's timestamp.
    public let time: Timestamp
    /// The message's Lamport time.
    public let lamport: UInt64

    /// Reads and verifies the body, and returns it behind a table of one row without a time.
    ///
    /// - Returns: `nil` if the read would block, or the file has other bytes. The caller must then
    ///   read the page, which reports any damage.
    public func read(with reader: Reader) -> [UInt8]? {
        // The bytes before the body make space for the row, which saves a copy.
        let (size, count): (Int, Int) = (ChunkHeader.rowSize, ChunkHeader.rowSize + length)
        guard var bytes = reader(path, offset - size, count), bytes.count == count else {
            return nil
        }
        var isIntact: Bool = CRC32C.checksum(bytes, in: size..<count) == checksum
        if Mutant.payloadNotVerified.isOn { isIntact = true }
        guard isIntact else { return nil }
        bytes.setInteger(UInt32(length), at: 0)
        bytes.setInteger(UInt32(0), at: 4)
        bytes.setInteger(checksum, at: 8)
        return bytes
    }
}
