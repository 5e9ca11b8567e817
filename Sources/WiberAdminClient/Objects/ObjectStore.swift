import Crypto
import Foundation
import WiberWire

/// The objects of a bucket, in the format that all NATS clients share.
///
/// An object is a series of chunks on `$O.<bucket>.C.<random ID>`, followed by a description on
/// `$O.<bucket>.M.<name in Base64>`. Readers see the object once its description is stored.
///
/// Every operation throws ``ClientError``. A missing object has the code `NO_OBJECT`.
package struct ObjectStore {
    /// The properties of an object that its writer chooses.
    package struct Draft: Sendable {
        /// The object's name, which may be any text.
        package var name: String
        /// A description for people.
        package var description: String?
        /// Headers for the readers.
        package var headers: [NATSHeaderField] = []
        /// The size of each chunk but the last, in bytes.
        package var chunkSize = 128 << 10

        /// Creates a draft with the defaults.
        package init(name: String) { self.name = name }
    }

    private static let nameLengthMax = 1_024
    private static let conflictsMax = 16

    /// The bucket that stores the objects.
    package let bucket: Bucket
    private var infoPrefix: String { bucket.subjectPrefix + "M." }

    /// Names a bucket, without checking that it exists.
    package init(_ name: String, in session: JetStreamSession) throws {
        bucket = try Bucket(.object, name, in: session)
    }

    // MARK: Writing

    /// Stores an object, and then deletes the chunks of the object that it replaces.
    ///
    /// `source` returns the next bytes, no bytes if it has none yet, or `nil` at the end. If the
    /// upload fails or `source` throws, the new chunks are deleted and the old object stays.
    package func put(
        _ draft: Draft,
        from source: () throws -> [UInt8]?
    ) throws -> (size: UInt64, digest: String) {
        precondition(draft.chunkSize > 0, "chunk size \(draft.chunkSize)")
        let subject = try infoSubject(draft.name)
        let id = Inbox.unique()
        var writer = ChunkWriter(bucket, subject: chunkSubject(id), chunkSize: draft.chunkSize)
        var isUndecided = false
        let replaced: ObjectInfo?
        let digest: String
        do {
            while let bytes = try source() { try writer.write(bytes) }
            digest = "SHA-256=" + (try writer.finish()).urlSafeBase64
            let json = description(of: draft, id: id, writer, digest: digest)
            replaced = try retryingConflicts {
                isUndecided = false
                let old = try bucket.last(on: subject)
                isUndecided = true
                try replace(old?.sequence ?? 0, with: json, on: subject)
                return old.flatMap(ObjectInfo.init)
            }
        } catch let error as ClientError where isUndecided && error.isTemporary {
            // The description may be stored, so its chunks must stay.
            throw ClientError.unavailable(
                "\(error) If `wiber object info` does not show the new object, free its space with"
                    + " `\(purgeCommand(id))`."
            )
        } catch let error as ClientError where error.code == "SEALED" {
            // A sealed bucket would refuse the purge too.
            throw error
        } catch {
            writer.abandon()
            if writer.chunks > 0 { try deleteChunks(id, after: "The upload failed. \(error)") }
            throw error
        }
        try deleteChunks(replaced?.chunkID, after: "The new object is stored.")
        return (writer.size, digest)
    }

    /// Marks an object as deleted, and then deletes its chunks.
    package func delete(_ name: String) throws {
        let old = try retryingConflicts {
            let old = try info(name)
            try replace(old.revision, with: old.deletion, on: try infoSubject(name))
            return old
        }
        try deleteChunks(old.chunkID, after: "The object is deleted.")
    }

    /// Stores a description on the condition that `revision` is the one that it replaces.
    ///
    /// Of several concurrent writers, each therefore knows whose chunks it must delete.
    private func replace(_ revision: UInt64, with json: [UInt8], on subject: String) throws {
        _ = try bucket.store(json, on: subject, headers: ["Nats-Rollup:sub"], expected: revision)
    }

    private func retryingConflicts<Value>(_ body: () throws -> Value) throws -> Value {
        for _ in 1..<Self.conflictsMax {
            do {
                return try body()
            } catch let error as ClientError where error.code == "CONFLICT" {
                continue
            }
        }
        return try body()
    }

    private func deleteChunks(_ id: String?, after outcome: String) throws {
        guard let id else { return }
        do {
            try bucket.purge(chunkSubject(id))
        } catch let error as ClientError where error.code != "NO_BUCKET" {
            throw ClientError.unavailable(
                "\(outcome) Some unused chunks could not be deleted. \(error) Free their space"
                    + " with `\(purgeCommand(id))`."
            )
        }
    }

    private func purgeCommand(_ id: String) -> String {
        "wiber topic purge \(bucket.stream) --subject '\(chunkSubject(id))'"
    }

    private func description(
        of draft: Draft,
        id: String,
        _ writer: ChunkWriter,
        digest: String
    ) -> [UInt8] {
        let headers = Dictionary(grouping: draft.headers, by: \.name).sorted { $0.key < $1.key }
        return Bucket.json { json in
            json.field("name", draft.name)
            if let text = draft.description { json.field("description", text) }
            if !headers.isEmpty {
                json.object("headers") { json in
                    for (name, fields) in headers {
                        json.array(name, fields) { $0.string($1.value) }
                    }
                }
            }
            json.object("options") { $0.field("max_chunk_size", UInt64(draft.chunkSize)) }
            json.field("bucket", bucket.name)
            json.field("nuid", id)
            json.field("size", writer.size)
            json.field("mtime", Date().ISO8601Format())
            json.field("chunks", writer.chunks)
            json.field("digest", digest)
        }
    }

    // MARK: Reading

    /// Returns the description of an object.
    package func info(_ name: String) throws -> ObjectInfo {
        guard let info = try find(name) else {
            throw ClientError.refused(
                "ERR NO_OBJECT Bucket \(bucket.name) has no object \(name.debugDescription). List"
                    + " its objects with `wiber object ls \(bucket.name)`."
            )
        }
        return info
    }

    /// Returns the description of an object, or `nil` if the object does not exist.
    package func find(_ name: String) throws -> ObjectInfo? {
        let info = try bucket.last(on: try infoSubject(name)).flatMap(ObjectInfo.init)
        return info?.isDeleted == false ? info : nil
    }

    /// Returns the object that has the contents: the named one, or the target if that is a link.
    package func resolve(_ name: String) throws -> (store: ObjectStore, info: ObjectInfo) {
        let info = try info(name)
        guard let link = info.link else { return (self, info) }
        let store = try ObjectStore(link.bucket, in: bucket.session)
        guard !link.name.isEmpty, case let target = try store.info(link.name), target.link == nil
        else {
            throw ClientError.refused(
                "The link \(name.debugDescription) has no contents: it points to a bucket or to"
                    + " another link. List its target with `wiber object ls \(link.bucket)`."
            )
        }
        return (store, target)
    }

    /// Passes the contents of an object to `sink` in chunks, and verifies them at the end.
    ///
    /// If the size or the digest is wrong, the code of the error is `CORRUPT`. It is `CONFLICT` if
    /// the object was replaced or deleted meanwhile. The caller must then discard the contents.
    package func read(_ object: ObjectInfo, into sink: ([UInt8]) throws -> Void) throws {
        var hash = SHA256()
        var size: UInt64 = 0
        if object.size > 0, let id = object.chunkID {
            try BucketReader(bucket, filter: chunkSubject(id), from: .all).readExisting { chunk in
                size += UInt64(chunk.payload.count)
                hash.update(data: chunk.payload)
                if size <= object.size { try sink(chunk.payload) }
            }
        }
        let digest = hash.finalize().map { String(format: "%02x", $0) }.joined()
        if size == object.size, digest == object.hexDigest { return }
        let name = object.name.debugDescription
        guard try find(object.name)?.revision == object.revision else {
            throw ClientError.refused(
                "ERR CONFLICT Object \(name) was replaced or deleted during the download. Try again."
            )
        }
        let problem =
            size == object.size
            ? "its SHA-256 digest is wrong" : "it has \(size) bytes instead of \(object.size)"
        throw ClientError.refused(
            "ERR CORRUPT Object \(name) is damaged: \(problem). Put it again."
        )
    }

    /// Returns the descriptions of all objects, in the order of their names.
    package func list() throws -> [ObjectInfo] {
        var objects: [String: ObjectInfo] = [:]
        try BucketReader(bucket, filter: infoPrefix + ">", from: .lastPerSubject)
            .readExisting { objects[$0.subject] = ObjectInfo($0) }
        return objects.values.filter { !$0.isDeleted }.sorted { $0.name < $1.name }
    }

    /// Returns some descriptions, which include those of deleted objects.
    ///
    /// `filter` is a part of the name. Only the descriptions on the page are read.
    package func page(filter: String, range: Range<Int>) throws -> NamePage<ObjectInfo> {
        var subjects: [String: String] = [:]
        for subject in try bucket.subjects(matching: infoPrefix + ">") {
            guard let bytes = [UInt8](urlSafeBase64: subject.dropFirst(infoPrefix.count)),
                case let name = String(decoding: bytes, as: UTF8.self),
                filter.isEmpty || name.firstRange(of: filter) != nil
            else { continue }
            subjects[name] = subject
        }
        return try NamePage(names: Array(subjects.keys), range: range) { name in
            try subjects[name].flatMap(bucket.last).flatMap(ObjectInfo.init)
        }
    }

    /// Passes the latest description of each object, and all later ones, to `body`.
    ///
    /// It ends when `body` returns `false`. `started` is called once no later write can be missed.
    package func watch(started: () -> Void = {}, _ body: (ObjectInfo) throws -> Bool) throws {
        try BucketReader(bucket, filter: infoPrefix + ">", from: .lastPerSubject)
            .follow(started: started) { try ObjectInfo($0).map(body) ?? true }
    }

    private func chunkSubject(_ id: String) -> String { "\(bucket.subjectPrefix)C.\(id)" }

    private func infoSubject(_ name: String) throws -> String {
        guard (1...Self.nameLengthMax).contains(name.utf8.count) else {
            throw ClientError.refused("Invalid object name: use 1 to 1,024 bytes.")
        }
        return infoPrefix + Array(name.utf8).urlSafeBase64
    }
}
