import WiberBase
package import WiberClient
import WiberManagementAPI
import WiberSettings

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
}

extension Bucket {
    /// Changes some settings, and calls `confirm` with a phrase before a change that deletes data.
    ///
    /// It fails if the bucket no longer has one of the `expected` values.
    @discardableResult
    package func update(
        with settings: BucketSettings,
        expected: BucketSettings? = nil,
        confirm: (_ action: String) throws -> Void
    ) async throws -> Status {
        try await update { bucket in
            var read = bucket
            expected?.apply(to: &read)
            guard read == bucket else { throw APIFailure.conflict(over: "the same setting") }
            settings.apply(to: &bucket)
        } check: { old, new in
            guard let action = limits(in: old).deletion(byChangeTo: limits(in: new)) else { return }
            try confirm(action)
        }
    }

    /// Returns a topic that has only those limits of a stream which delete messages.
    private func limits(in stream: Topic.Configuration) -> TopicConfiguration {
        // Unlike nats-server, which may serve another domain, Wiber makes the size a quota.
        let jetStream = topic.jetStream
        let isQuota =
            stream.discard == .new && jetStream.client.server.isWiber && jetStream.domain == nil
        var limits = TopicConfiguration(name: topic.name, replicas: 1)
        limits.retention.maxAge = stream.maxAge.map {
            UInt64(clamping: $0.attoseconds / 1_000_000_000)
        }
        limits.retention.maxBytes = isQuota ? nil : stream.maxBytes.map { UInt64(clamping: $0) }
        limits.retention.maxPerSubject = stream.maxMessagesPerSubject.map { UInt64(clamping: $0) }
        return limits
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
