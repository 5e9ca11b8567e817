import WiberBase
import WiberClientProtocols

/// The header `Nats-Required-Api-Level`, with which a client refuses servers that are too old.
public enum APILevel {
    /// Whether a header block asks for more than ``APIResponse/level``, or for an invalid level.
    public static func isRequiredAbove(_ headers: UnsafeRawBufferPointer) -> Bool {
        guard let text = NATSHeaders.value(of: .requiredLevel, in: headers) else {
            return false
        }
        guard let level = Int64(String(decoding: text, as: UTF8.self)) else { return true }
        return level > APIResponse.level
    }
}
