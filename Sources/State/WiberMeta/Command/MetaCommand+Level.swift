public import WiberBase

/// The feature level of each command, and the encoding of level announcements.
extension MetaCommand {
    /// The lowest feature level at which the command may be written.
    ///
    /// ``raise(_:)`` has the base level, because a release that does not support the new level must
    /// still be able to read that it is now too old.
    public var level: FeatureLevel {
        switch self {
        case .createTopic(let topic, _), .updateTopic(_, _, let topic):
            JobReader(topic)?.queue.history ?? 0 > 0 ? .release05 : .base
        case .form, .bindStore, .deleteTopic, .move, .resize, .settled,
            .drain, .addNode, .removeNode, .forgetNode, .moveNode, .restored, .tagNode, .claimTopic,
            .expireTopic, .announce, .raise, .recovered, .lostTopic, .abandonRestore, .storeAccount,
            .promote, .note, .failover, .changeUsers:
            .base
        case .preferLeader, .clearPreferredLeaders, .decideAccess: .release05
        case .markTestLevel: .test
        }
    }

    private static let softwareFlag: UInt8 = 1

    /// Appends the node, its levels and flags (8 bits; 1 means that the release name follows).
    static func encode(
        _ node: NodeID,
        _ levels: LevelRange,
        _ software: String?,
        into bytes: inout [UInt8]
    ) {
        bytes.appendInteger(node.rawValue)
        levels.encode(into: &bytes)
        bytes.append(software == nil ? 0 : softwareFlag)
        if let software { bytes.appendString(software) }
    }

    static func announcement(_ reader: inout ByteReader) throws(CodecError) -> MetaCommand {
        let node: NodeID = try reader.identifier()
        let levels = try LevelRange.decode(&reader)
        let flags = try reader.integer(UInt8.self)
        guard flags <= softwareFlag else { throw .invalid(field: "flags", value: UInt64(flags)) }
        guard flags == softwareFlag else { return .announce(node, levels, software: nil) }
        let software = try reader.string(limit: SoftwareName.lengthMax)
        guard SoftwareName.isValid(software) else {
            throw .invalid(field: "software", value: UInt64(software.utf8.count))
        }
        return .announce(node, levels, software: software)
    }
}
