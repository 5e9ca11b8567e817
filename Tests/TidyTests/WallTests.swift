import Testing

/// Holds the walls around shared state that access control cannot express
/// (docs/design/code.md#folders-and-shared-state).
@Suite("Tidy: walls in the shard")
struct WallTests {
    @Test(arguments: [
        (["TopicWriter", "topicWriter"], ["WiberReplica", "WiberBroker"]),
        (["LogWriter"], ["WiberReplica", "WiberCluster", "WiberNode"]),
        (["SegmentMaintenance"], ["WiberRepair"]),
        (["LogStore"], ["WiberStorage", "WiberNode"]),
    ])
    func `only its owners name a type that changes shared state`(
        names: [String],
        owners: [String]
    )
        throws
    {
        for target in try Project.folders(in: "Sources/Shard") where !owners.contains(target) {
            for file in try Project.swiftFiles(of: target)
            where names.contains(where: { file.text.contains($0) }) {
                for word in SwiftCode(file.text).words where names.contains(word.text) {
                    Issue.record("\(file):\(word.line): only \(owners) may use \(word.text)")
                }
            }
        }
    }

    @Test(arguments: [
        // These index a chunk, repair it, or handle its messages as they are committed.
        (
            "forEachMessage",
            [
                "BackupSession", "ClusterRebuild", "FilterIndex", "GapReader", "JobDependencies",
                "MarkerWriter", "OriginLinks", "RangeIndexer", "RecentMessages", "RemoteOperation",
                "ReplacedMessages", "Republisher", "ShardInspector",
                "SubjectIndexer", "TopicReports", "TopicSalvage",
            ]
        ),
        // These take only validated data, or the node's own.
        ("importChunk", ["ClusterRebuild", "CopyWriter", "Restorer"]),
        ("importGap", ["ClusterRebuild", "CopyWriter", "OutlineImporter", "Restorer"]),
    ])
    func `only the listed files read deleted messages, or write imported ones`(
        name: String,
        owners: [String]
    ) throws {
        for file in try Project.swiftFiles(under: "Sources/Shard") where file.text.contains(name) {
            #expect(
                owners.contains { $0 + ".swift" == file.name },
                "\(file): use TopicContents.forEachRetained to read, and ImportValidator to import"
            )
        }
    }

    @Test func `a type with an array by slot is a TopicComponent, so that it is reset`() throws {
        // These are part of WiberReplica, which fills them before it tells the components.
        let exceptions = [
            "GroupTable.swift", "SweepSchedule.swift", "RaftDriver.swift", "CommitLatency.swift",
            "CampaignPacer.swift", "LinkEvents.swift", "VisitQueue.swift",
        ]
        for file in try Project.swiftFiles(under: "Sources/Shard")
        where file.text.contains("TypedArray<GroupSlot") && !exceptions.contains(file.name) {
            #expect(file.text.contains("TopicComponent"), "\(file)")
        }
    }
}
