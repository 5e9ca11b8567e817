import Foundation
import Testing
import WiberBase
import WiberConsumer

@Suite("The rows of docs/reference/feature-table.md")
struct FeatureRowTests {
    @Test func `each setting of topics and consumers belongs to a row`() throws {
        let folder = URL(filePath: #filePath).appending(
            path: "../../../../Python/wibertests/recovery"
        ).standardized
        let scripts = try ["features.py", "queue_features.py"].map {
            try String(contentsOf: folder.appending(path: $0), encoding: .utf8)
        }
        let text: String = scripts.joined()
        let covered =
            text
            .matches(of: /(?:covers|MOVES)[\w, ]* = "+([^"]+)/)
            .flatMap { $0.1.split(whereSeparator: \.isWhitespace).map(String.init) }
        let topic = TopicConfiguration(name: "orders", replicas: 1)
        let groups: [Any] = [
            topic, topic.retention, topic.stream, topic.stream.copying, ConsumerConfiguration(),
        ]
        let settings = Set(groups.flatMap { Mirror(reflecting: $0).children.compactMap(\.label) })
        #expect(
            settings.symmetricDifference(covered).sorted() == [],
            "Give a new setting a row in features.py, which proves that backups and standbys keep it."
        )
    }
}
