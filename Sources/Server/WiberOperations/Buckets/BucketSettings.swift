package import WiberClient

/// The settings for a new bucket, or the changes to an existing one.
///
/// `nil` keeps the default or the current value. A limit of zero means that there is none.
package struct BucketSettings: Equatable, Sendable {
    package var description: String?
    package var history: Int?
    package var timeToLive: Duration?
    package var markerTimeToLive: Duration?
    package var valueSizeMax: UInt64?
    package var sizeMax: UInt64?
    package var replicas: UInt64?
    package var isCompressed: Bool?

    /// Creates settings that change nothing.
    package init() {}

    /// Writes the settings into a configuration.
    package func apply(to bucket: inout Bucket.Configuration) {
        if let description { bucket.description = description.isEmpty ? nil : description }
        if let history { bucket.history = history }
        if let timeToLive { bucket.maxAge = timeToLive == .zero ? nil : timeToLive }
        if let time = markerTimeToLive { bucket.markerTimeToLive = time == .zero ? nil : time }
        if let size = valueSizeMax { bucket.maxValueSize = size == 0 ? nil : Int(clamping: size) }
        if let size = sizeMax { bucket.maxBytes = size == 0 ? nil : Int(clamping: size) }
        if let replicas { bucket.replicas = Int(clamping: replicas) }
        if let isCompressed { bucket.isCompressed = isCompressed }
    }

    /// Whether applying the settings deletes data that the bucket would otherwise keep.
    package func deletesData(of old: Bucket.Configuration) -> Bool {
        var new = old
        apply(to: &new)
        return new.history < old.history || Self.isLower(new.maxAge, than: old.maxAge)
            || Self.isLower(new.maxBytes, than: old.maxBytes)
    }

    private static func isLower<Limit: Comparable>(_ new: Limit?, than old: Limit?) -> Bool {
        guard let new else { return false }
        return old.map { new < $0 } ?? true
    }
}

extension Bucket {
    /// Returns a phrase for the deletion that a user must confirm, if the settings lead to one.
    package func deletion(by settings: BucketSettings) async throws -> String? {
        guard settings.deletesData(of: try await currentConfiguration()) else { return nil }
        return "delete the entries of \(self) that exceed the new limits"
    }

    /// Creates the bucket, by default with as many replicas as a new topic gets.
    package func create(with settings: BucketSettings) async throws {
        var configuration = Configuration(name: name)
        settings.apply(to: &configuration)
        let asksForDefault = settings.replicas == nil && topic.jetStream.client.server.isWiber
        try await create(
            configuration,
            metadata: asksForDefault ? ["wiber.replicas": "default"] : [:]
        )
    }
}
