/// Named objects of any size that the cluster stores, in the format that all NATS clients share.
///
/// ```swift
/// let files = try await client.jetStream.createObjectStore(.init(name: "files"))
/// try await files.put("report.pdf", from: upload)
/// if let report = try await files.get("report.pdf") {
///     for try await chunk in report { try await output.write(chunk) }
/// }
/// ```
///
/// An object's name is any text of 1 to 1,024 bytes. The object is a series of chunks on
/// `$O.<bucket>.C.<random ID>`, followed by a description on `$O.<bucket>.M.<name in Base64>`.
/// Readers see the object once its description is stored, so they never see a part of it.
public struct ObjectStore: Sendable {
    private static let nameLengthMax = 1_024

    /// The bucket that stores the objects, which has the status and the configuration.
    public let bucket: Bucket
    private var infoPrefix: String { bucket.subjectPrefix + "M." }

    /// Returns the description of an object or a link, or `nil` if the object does not exist.
    public func info(_ name: String) async throws -> ObjectInfo? {
        let info = try await bucket.last(on: try infoSubject(name)).flatMap(ObjectInfo.init)
        return info?.isDeleted == false ? info : nil
    }

    /// Opens an object for reading, or returns `nil` if it does not exist.
    ///
    /// If the object is a link, the result has the description and the contents of its target.
    ///
    /// - Throws: ``WiberError/Code/objectNotFound`` if the target of a link does not exist, and
    ///   ``WiberError/Code/unsupported`` if the target is a bucket or another link.
    public func get(_ name: String) async throws -> ObjectContents? {
        guard let info = try await info(name) else { return nil }
        guard let link = info.link else { return ObjectContents(info: info, store: self) }
        let store = try bucket.jetStream.objectStore(link.bucket)
        let start = "The link \(name.debugDescription) has no contents: "
        if let targetName = link.name {
            guard let target = try await store.info(targetName) else {
                let reason = "the \(store.bucket) has no object \(targetName.debugDescription)."
                throw WiberError(.objectNotFound, start + reason)
            }
            if target.link == nil { return ObjectContents(info: target, store: store) }
        }
        throw WiberError(.unsupported, start + "it points to a bucket or to another link.")
    }

    /// Returns the descriptions of all objects, in the order of their names.
    ///
    /// - Throws: ``WiberError/Code/tooLarge`` if the list exceeds 1 GiB.
    public func list() async throws -> [ObjectInfo] {
        var objects: [[UInt8]: ObjectInfo] = [:]
        try await bucket.list(infoPrefix + ">", from: .lastPerSubject) {
            objects[Array($0.subject.utf8)] = ObjectInfo($0)
        }
        return objects.values.filter { !$0.isDeleted }.sorted { $0.name.precedesInBytes($1.name) }
    }

    /// Returns the latest description of each object, and then every change.
    ///
    /// The description of a deleted object has ``ObjectInfo/isDeleted`` set. The watch includes all
    /// writes that start after this method has returned.
    public func watch(updatesOnly: Bool = false) async throws -> BucketWatch<ObjectInfo> {
        let start: StartPosition = updatesOnly ? .new : .lastPerSubject
        return try await BucketWatch(bucket, filter: infoPrefix + ">", from: start) {
            ObjectInfo($0)
        }
    }

    /// Returns some descriptions, which include those of deleted objects.
    ///
    /// `filter` is a part of the name.
    package func page(
        filter: String,
        range: Range<Int>,
        order: PageOrder = PageOrder()
    ) async throws -> NamePage<ObjectInfo> {
        var found: [(name: [UInt8], subject: String)] = []
        for subject in try await bucket.subjects(matching: infoPrefix + ">") {
            guard let bytes = [UInt8](urlSafeBase64: subject.dropFirst(infoPrefix.count)),
                case let name = String(decoding: bytes, as: UTF8.self),
                filter.isEmpty || name.firstRange(of: filter) != nil
            else { continue }
            found.append((bytes, subject))
        }
        var ranks: [String: PageOrder.Rank] = [:]
        if order.key != .name {
            try await bucket.list(
                infoPrefix + ">",
                from: .lastPerSubject,
                sizeMax: PageOrder.readMax
            ) { message in
                guard let info = ObjectInfo(message) else { return }
                let number: UInt64 =
                    switch order.key {
                    case .name, .time: info.revision
                    case .size: info.size
                    case .content: (info.sha256 ?? []).prefix(8).reduce(0) { $0 << 8 | UInt64($1) }
                    }
                ranks[message.subject] = .init(number: number)
            }
        }
        let subjects = order.subjects(of: found, ranks: ranks)
        return try await NamePage(names: subjects, range: range) { subject in
            try await bucket.last(on: subject).flatMap(ObjectInfo.init)
        }
    }

    package func chunkSubject(_ id: String) -> String { "\(bucket.subjectPrefix)C.\(id)" }

    package func infoSubject(_ name: String) throws -> String {
        guard (1...Self.nameLengthMax).contains(name.utf8.count) else {
            throw WiberError(.invalidArgument, "Invalid object name: use 1 to 1,024 bytes.")
        }
        return infoPrefix + Array(name.utf8).urlSafeBase64
    }
}

extension JetStream {
    /// Creates an object bucket, or opens it if it exists with the same configuration.
    ///
    /// - Throws: ``WiberError/Code/alreadyExists`` if it exists with another configuration.
    @discardableResult
    public func createObjectStore(_ configuration: Bucket.Configuration) async throws -> ObjectStore
    {
        let store = try objectStore(configuration.name)
        try await store.bucket.create(configuration)
        return store
    }

    /// Opens an object bucket, without asking the server whether it exists.
    ///
    /// - Throws: ``WiberError/Code/invalidArgument`` if no bucket can have this name.
    public func objectStore(_ name: String) throws -> ObjectStore {
        ObjectStore(bucket: try Bucket(.object, name, in: self))
    }
}
