import WiberBackup
import WiberBase
import WiberSim
import WiberTopic

@testable import WiberNode
@testable import WiberShardContext

extension SimArchive {
    var names: [String] { objects.values.flatMap(\.keys).sorted() }

    /// The archived sequences, each once, from the objects that a reader would choose.
    func sequences(below end: UInt64) throws -> [UInt64] {
        let files = objects.values.first ?? [:]
        let group = objects.keys.first?.split(separator: "/").last?.prefix { $0 != "-" }
        let id = GroupID(group.flatMap { UInt64($0) } ?? 0)
        let names = files.keys.compactMap { ArchiveName(file: $0) }
        var found: [UInt64] = []
        var next = Sequence(1)
        while let part = ArchivePart.find(among: names, from: next, before: Sequence(end)) {
            let object = try ArchiveObject(files[part.name.file] ?? [], part.name, id)
            found += object.messages.map(\.sequence.rawValue).filter {
                $0 >= part.from.rawValue && $0 <= part.through.rawValue
            }
            next = part.through.next
        }
        return found
    }
}

extension NodeHarness {
    func runArchive(_ nodeIndex: Int, _ token: UInt64, _ job: ArchiveJob) {
        onMachine(nodeIndex, after: microseconds(500...5_000)) { harness, _ in
            guard !harness.isArchiveHung else { return harness.runArchive(nodeIndex, token, job) }
            let result = Result { () throws(ArchiveError) in try job.run(on: harness.archive) }
            harness.handle(nodeIndex, .archiveCompleted(token: token, result))
        }
    }

    /// The sequences of a reply to HISTORY.
    func history(_ nodeIndex: Int, from: UInt64, limit: UInt64 = 1_000) -> [UInt64] {
        let reply = ask(node: nodeIndex, "HISTORY news \(from) \(limit)").joined()
        return reply.components(behind: "{\"sequence\":")
    }
}

extension String {
    /// The numbers that follow each occurrence of `mark`.
    fileprivate func components(behind mark: String) -> [UInt64] {
        var found: [UInt64] = []
        var rest = self[...]
        while let range = rest.firstRange(of: mark) {
            rest = rest[range.upperBound...]
            if let number = UInt64(rest.prefix { $0.isNumber }) { found.append(number) }
        }
        return found
    }
}
