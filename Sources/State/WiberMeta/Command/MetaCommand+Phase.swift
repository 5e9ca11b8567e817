import WiberBase

/// The encoding of a phase that has stored settings.
///
///     field           encoding  phases
///     remote          a string  following, migrating
///     supervisor      64 bits   following
///     verifiedBefore  64 bits   migrating
///     settings        a topic   all
///     history         128 bits  frozen
///     seed            64 bits   following
///     successor       the rest  saved
///
/// A field of another phase is empty or zero, and is ignored. The last three fields are left out
/// if the phase has none of them. No field names the phase: the first one that is set decides.
extension MetaCommand {
    /// Returns `nil` for an active or a restoring topic, which the topic's flags describe.
    static func encode(_ phase: TopicConfiguration.Phase) -> [UInt8]? {
        func head(
            _ settings: TopicConfiguration,
            remote: ByteString = "",
            supervisor: GroupID = .zero,
            verifiedBefore: Sequence = .zero
        ) -> [UInt8] {
            var bytes: [UInt8] = []
            bytes.appendString(remote)
            bytes.appendInteger(supervisor.rawValue)
            bytes.appendInteger(verifiedBefore.rawValue)
            return bytes + encode(settings)
        }
        func tail(
            history: UniqueID = .zero,
            seed: GroupID = .zero,
            successor: TopicConfiguration.Successor? = nil
        ) -> [UInt8] {
            var bytes: [UInt8] = []
            history.encode(into: &bytes)
            bytes.appendInteger(seed.rawValue)
            successor?.encode(into: &bytes)
            return bytes
        }
        switch phase {
        case .active, .restoring: return nil
        case .following(let settings, let remote, let supervisor, let seed):
            let bytes = head(settings, remote: remote, supervisor: supervisor)
            guard let seed else { return bytes }
            return bytes + tail(seed: seed)
        case .migrating(let settings, let remote, let verified):
            return head(settings, remote: remote, verifiedBefore: verified)
        case .frozen(let settings, let history): return head(settings) + tail(history: history)
        case .parked(let settings), .saved(let settings, .none): return head(settings)
        case .saved(let settings, let successor?):
            return head(settings) + tail(successor: successor)
        }
    }

    /// Decodes a phase, which is saved instead of parked if the topic `wasSaved` at some time.
    static func decodePhase(
        _ reader: inout ByteReader,
        wasSaved: Bool
    ) throws(CodecError) -> TopicConfiguration.Phase {
        let remote = try reader.byteString(limit: 255)
        let supervisor: GroupID = try reader.identifier()
        let verified: Sequence = try reader.identifier()
        let settings = try decodeTopic(&reader, isNested: true)
        var history: UniqueID?
        var seed = GroupID.zero
        var successor: TopicConfiguration.Successor?
        if reader.remaining > 0 {
            history = try UniqueID.decode(&reader)
            seed = try reader.identifier()
        }
        if reader.remaining > 0 { successor = try TopicConfiguration.Successor(&reader) }
        guard reader.remaining == 0 else {
            throw .invalid(field: "length", value: UInt64(reader.remaining))
        }

        if supervisor != .zero {
            let seed = seed == .zero ? nil : seed
            return .following(settings, remote: remote, supervisor: supervisor, seed: seed)
        }
        if !remote.isEmpty { return .migrating(settings, remote: remote, verifiedBefore: verified) }
        if let history, history != .zero || successor == nil {
            return .frozen(settings, history: history)
        }
        return wasSaved ? .saved(settings, successor: successor) : .parked(settings)
    }
}
