import WiberBase

/// The storage behind the archive: a shared directory or a bucket.
///
/// Its methods may block, and several threads call them at once. A path is relative to the archive's
/// root, and has `/` between its parts. A store may retry a request, but must give up after a while.
public protocol ArchiveStore: Sendable {
    /// Returns the names of the objects in a folder, and those of its folders with a trailing `/`.
    ///
    /// The root's path is empty. A folder that does not exist has no names.
    func list(_ folder: String) throws(ArchiveError) -> [String]

    /// Stores an object atomically and durably.
    func put(_ path: String, _ bytes: [UInt8]) throws(ArchiveError)

    /// Reads a range of an object, or fewer bytes if the object ends within the range.
    ///
    /// - Throws: ``ArchiveError/missing(object:)`` if the object does not exist.
    func read(_ path: String, _ range: Range<Int>) throws(ArchiveError) -> [UInt8]

    /// Deletes objects, of which some may not exist.
    func remove(_ paths: [String]) throws(ArchiveError)

    /// Deletes what interrupted uploads have left in a folder, if their object's name is selected.
    func removeUnfinished(
        in folder: String,
        where isAbandoned: (String) -> Bool
    )
        throws(ArchiveError)
}

extension ArchiveStore {
    /// The number of times that wrong bytes are read before the object counts as damaged.
    private static var attemptsMax: Int { 3 }

    /// Stores an object, and then reads it back.
    ///
    /// - Throws: ``ArchiveError/unverified(object:)`` if the store returns other bytes.
    public func putAndVerify(_ path: String, _ bytes: [UInt8]) throws(ArchiveError) {
        try put(path, bytes)
        guard try read(path, 0..<bytes.count + 1) == bytes else { throw .unverified(object: path) }
    }

    /// Reads and decodes a range, and reads it again if the bytes are wrong.
    func read<Value>(
        _ path: String,
        _ range: Range<Int>,
        decode: (UnsafeRawBufferPointer) throws(CodecError) -> Value
    ) throws(ArchiveError) -> Value {
        var failure = ArchiveError.missing(object: path)
        for _ in 0..<Self.attemptsMax {
            do throws(ArchiveError) {
                let result = try read(path, range).withUnsafeBytes { bytes in
                    Result { () throws(CodecError) in try decode(bytes) }
                }
                return try result.mapError { ArchiveError.damaged(object: path, reason: "\($0)") }
                    .get()
            } catch {
                guard case .damaged = error else { throw error }
                failure = error
            }
        }
        throw failure
    }
}
