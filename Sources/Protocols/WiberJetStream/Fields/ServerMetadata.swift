public import WiberBase
import WiberClientProtocols

/// The metadata keys that start with `_nats.`, which belong to the server.
public enum ServerMetadata {
    /// Removes the server's keys, which clients send back when they update settings.
    public static func removed(from metadata: [ByteString: ByteString]) -> [ByteString: ByteString]
    {
        metadata.filter { !$0.key.utf8.starts(with: "_nats.".utf8) }
    }

    /// Adds the server's version, its API level and the level that the settings need.
    public static func added(
        to metadata: [ByteString: ByteString],
        requiredLevel: UInt64 = 0
    ) -> [ByteString: ByteString] {
        var metadata = metadata
        metadata["_nats.level"] = "\(APIResponse.level)"
        metadata["_nats.req.level"] = "\(requiredLevel)"
        metadata["_nats.ver"] = ByteString(ServerInfo.protocolVersion)
        return metadata
    }
}
