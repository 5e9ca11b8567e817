public import WiberBase
public import WiberConsumer
import WiberSubject

extension ConsumerConfiguration {
    /// Returns the reason why an update may not replace these settings with `new`.
    public func refusal(ofUpdateTo new: ConsumerConfiguration) -> APIError? {
        if !isPush, new.isPush {
            return .consumerRefused("can not update pull consumer to push based")
        }
        let (before, after) = (ConsumerFields(self), ConsumerFields(new))
        if let refusal = ConsumerFields.table.refusal(ofUpdate: before, to: after) {
            return refusal
        }
        if let refusal = ConsumerMetadata.refusal(from: self, to: new) { return refusal }
        guard isVolatile == new.isVolatile else {
            return .consumerRefused(
                "replicas of an ephemeral consumer without acks can not be updated to or from 1"
            )
        }
        return nil
    }

    /// Returns the reason why `new` may not replace the filters while messages wait for their turns.
    ///
    /// Those messages have passed the filters, so one that no longer matches would still be delivered.
    public func refusal(ofFiltersIn new: ConsumerConfiguration, waitingCount: UInt64) -> APIError? {
        guard waitingCount > 0, !new.filters.isEmpty else { return nil }
        let kept = Set(new.filters)
        let removed = (filters.isEmpty ? [">"] : filters).filter { !kept.contains($0) }
        func isCovered(_ old: ByteString) -> Bool {
            old.utf8.withUnsafeBytes { inner in
                new.filters.contains { $0.utf8.withUnsafeBytes { Subject.covers($0, inner) } }
            }
        }
        if removed.count * kept.count <= 4_096, removed.allSatisfy(isCovered) { return nil }
        return .consumerRefused(
            "Filters cannot be narrowed while messages wait for their turns, and \(waitingCount) do."
                + " Wait until they are delivered, purge them, or create another consumer."
        )
    }

    /// The reason why no topic could have a consumer with these settings, such as from a backup.
    public var refusalAsStored: APIError? {
        var fields = ConsumerFields(self)
        var unlimited = TopicConfiguration(name: "", replicas: Int(UInt8.max))
        unlimited.subjects = []
        fields.applyDefaults(limits: unlimited.stream)
        do throws(APIError) {
            let checked = try ConsumerRules.check(fields, topic: unlimited)
            return checked.reorderWindow == reorderWindow
                ? nil : .consumerRefused("wiber.order.window is inconsistent")
        } catch {
            return error
        }
    }

    /// Returns the payload with which a client creates or updates this consumer.
    ///
    /// An `ackPendingMax` of 0 asks for no limit, not for the default. An update keeps the
    /// `wiber.` keys that the settings lack, unless their value in the metadata is `none`.
    public func json(
        stream: some UTF8Text,
        action: ConsumerCreateRequest.Action = .createOrUpdate
    ) -> [UInt8] {
        var fields = ConsumerFields(self)
        fields.plain.metadata = OrderMetadata.metadata(of: self)
        return ConsumerCreateRequest.Envelope.table.encode(
            .init(stream: ByteString(stream), fields: fields, action: action)
        )
    }
}
