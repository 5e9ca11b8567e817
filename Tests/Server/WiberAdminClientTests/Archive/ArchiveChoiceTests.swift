import Testing
import WiberBackup
import WiberBase

@testable import WiberAdminClient
@testable import WiberNodeClient

@Suite("Choosing topics in an archive")
struct ArchiveChoiceTests {
    private let store = MemoryStore()
    private let old = SampleArchive.old
    private let new = SampleArchive.new

    @discardableResult
    private func add(_ name: String, _ group: Int, _ cluster: String) throws -> String {
        var sample = SampleArchive(name, group: group, cluster: cluster, in: store)
        try sample.upload([1, 5])
        return sample.folder
    }

    private func choose(
        _ topic: String? = nil,
        from cluster: String? = nil,
        into target: String = "another",
        having topics: Set<TopicName> = []
    ) async throws -> ArchiveChoice {
        var (scope, selection) = (ArchiveScope(store.access), BackupSelection())
        (scope.cluster, scope.topic, selection.topic) = (cluster, topic, topic)
        return try ArchiveChoice(
            try await ArchiveCatalog(scope),
            selection,
            into: .init(cluster: target, topics: topics)
        )
    }

    @Test func `the newest folder with a manifest stands for a name`() async throws {
        try add("orders", 9, old)
        let newest = try add("orders", 10, old)
        store.put("\(old)/11-orders/0000000000000001-0000000000000001.messages", [1])
        store.put("\(new)/3-orders/0000000000000001-0000000000000001.messages", [1])
        #expect(try await choose().topics.map(\.folder) == [newest])

        store.put("\(old)/11-orders/0000000000000001-0000000000000002.manifest", [1])
        let choice = try await choose()
        #expect(choice.topics.isEmpty && choice.unreadable.map(\.folder) == ["\(old)/11-orders"])
    }

    @Test func `several clusters need a choice, unless one has only the restored copy`()
        async throws
    {
        try add("orders", 5, old)
        try add("audit", 6, old)
        try add("orders", 5, new)
        await #expect(throws: ClientError.self) { try await choose() }
        await #expect(throws: ClientError.self) { try await choose("nothing") }
        await #expect(throws: ClientError.self, "the target has deleted its copy") {
            try await choose(into: new)
        }
        #expect(try await choose("audit").cluster == old)
        #expect(try await choose(from: "bb").cluster == new)
        #expect(try await choose(into: new, having: ["orders"]).cluster == old)
    }

    @Test func `a restore marks only the target's own folders, and leaves other markers`()
        async throws
    {
        let marker = try add("orders", 5, old) + "/" + ArchiveManifest.keepMarker
        let (foreign, own) = (try await choose(), try await choose(into: old))
        let topic = try #require(own.topics.first)
        #expect(try await !foreign.keep(topic) && !store.paths.contains(marker))
        #expect(try await own.keep(topic) && store.paths.contains(marker))
        try await own.release(topic)
        #expect(!store.paths.contains(marker))

        store.put(marker, [])
        #expect(try await !own.keep(topic))
        try await own.release(topic)
        #expect(store.paths.contains(marker))
    }

    @Test func `a location can name the folder of a cluster or of a replaced topic`() async throws {
        let (replaced, newest) = (try add("orders", 5, old), try add("orders", 6, old))
        try add("orders", 5, new)
        for (path, folder) in [(old + "/", newest), (replaced, replaced)] {
            let found = try await SavedData.find(at: "s3://test/prod/" + path) {
                $0 == "s3://test/prod" ? store.access : MemoryStore().access
            }
            guard case .archive(let scope) = found else { throw BackupError.incomplete }
            let topics = try await ArchiveCatalog(scope).topics.filter { !$0.isReplaced }
            #expect(topics.map(\.folder) == [folder])
        }
    }

    @Test func `a saved topic is found in the folder of its former name`() async throws {
        var sample = SampleArchive("orders", group: 5, cluster: old, in: store)
        sample.manifest.configuration = sample.manifest.configuration.asSaved(GroupID(5), epoch: 1)
        try sample.upload([1, 5])
        try add("orders", 6, old)
        #expect(try await choose("SAVED_orders_1_5").topics.map(\.folder) == [sample.folder])
    }
}
