/// The storage behind the archive, such as a shared directory.
///
/// Its methods run on dedicated threads and may block. A slow store delays only retention and reads
/// from the archive.
public protocol ArchiveStore: Sendable {
    /// Returns the names of the objects in a folder, or none if the folder does not exist.
    func list(_ folder: String) throws(ArchiveError) -> [String]

    /// Stores an object atomically and durably, replacing any object with the same name.
    func put(_ folder: String, _ name: String, _ bytes: [UInt8]) throws(ArchiveError)

    /// Reads an object.
    ///
    /// - Throws: ``ArchiveError`` if the read fails or the object is longer than `limit` bytes.
    func read(_ folder: String, _ name: String, limit: Int) throws(ArchiveError) -> [UInt8]
}
