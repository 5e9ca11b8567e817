import WiberBase
import WiberConsumer
import WiberSettings

/// The metadata keys that start with `wiber.`, which stand for the consumer settings that JetStream
/// has no field for.
///
/// A key that an update leaves out keeps its value, so that a worker that declares its consumer
/// cannot destroy an operator's settings. The value `none` removes a key, and is not stored.
enum ConsumerMetadata {
    typealias Entries = [ByteString: ByteString]

    private static let keys: [(name: ByteString, setting: ConsumerSetting)] =
        ConsumerSetting.all.compactMap { setting in setting.metadataKey.map { ($0, setting) } }

    static func isRemoval(_ key: ByteString, _ text: ByteString) -> Bool {
        text == ConsumerSetting.removal && keys.contains { $0.name == key }
    }

    /// Returns the metadata to store for a request to a consumer that has the metadata `old`.
    static func resolved(_ sent: Entries, keeping old: Entries = [:]) -> Entries {
        var metadata = sent
        for (name, _) in keys {
            guard let text = sent[name] else {
                metadata[name] = old[name]
                continue
            }
            if isRemoval(name, text) { metadata[name] = nil }
        }
        return metadata
    }

    /// Checks that each key is known, and that its value has the right syntax.
    static func check(_ metadata: Entries) throws(APIError) {
        for key in metadata.keys.filter(TopicSetting.isOwnKey).sorted() {
            guard let setting = keys.first(where: { $0.name == key })?.setting else {
                let shown = String(decoding: key.utf8.prefix(64), as: UTF8.self)
                let known = keys.map(\.name.text).joined(separator: ", ")
                let text = "Unknown metadata key '\(shown)': Wiber's keys are \(known)."
                throw APIError(400, 10_003, text)
            }
            guard setting.parse(metadata[key]?.text ?? "") != nil else {
                throw APIError(400, 10_003, "Invalid \(key): use \(setting.syntax).")
            }
        }
    }

    /// Returns the error for the first fixed key whose value differs.
    static func refusal(from old: ConsumerConfiguration, to new: ConsumerConfiguration) -> APIError?
    {
        let both = [old, new].map(OrderMetadata.metadata)
        return keys.first { name, setting in
            let values = both.map { setting.parse($0[name]?.text ?? setting.standard) }
            return setting.effect == nil && values[0] != values[1]
        }?.setting.refusal
    }
}
