import Testing

@Suite("Tidy: names are bytes")
struct ByteNameTests {
    /// The targets that store, index or compare the names that clients choose.
    static let targets = [
        "WiberBase", "WiberSubject", "WiberAuth", "WiberTopic", "WiberMeta", "WiberBackup",
        "WiberConsumer", "WiberJetStream", "WiberCluster", "WiberBroker", "WiberDelivery",
        "WiberJetStreamService", "WiberFrontend", "WiberSnapshot", "WiberMQTT", "WiberMQTTService",
        "WiberLeafService", "WiberMonitoring", "WiberTextService", "WiberAppProtocol",
        "WiberAppService", "WiberCopies",
    ]

    /// The files whose strings are ASCII: node IDs, tags, hosts, constants, and the names of files
    /// and of schedules.
    static let exceptions: Set = [
        "NodeTag.swift", "MetaState+Placement.swift", "Handshake.swift", "ArchiveName.swift",
        "ConnectionReport.swift", "HostPort.swift", "QueuePlan.swift", "PlannedState.swift",
        "ScheduleAPI.swift",
    ]

    /// Code that compares or splits by Unicode's rules.
    static let banned = [
        "[String:", "[Substring:", "Set<String>", "Set<Substring>", ".hasPrefix(", ".hasSuffix(",
        "split(separator: \"",
    ]

    @Test(arguments: targets)
    func `no string is a key, and none is split or searched by characters`(target: String) throws {
        for file in try Project.swiftFiles(of: target)
        where !Self.exceptions.contains(file.name) {
            for code in Self.banned where file.text.contains(code) {
                Issue.record("\(file) has `\(code)`; use ByteString, or the bytes in `utf8`")
            }
        }
    }
}
