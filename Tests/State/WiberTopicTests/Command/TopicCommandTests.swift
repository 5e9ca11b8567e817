import Testing
import WiberBase
import WiberTopic

@Suite("Topic commands")
struct TopicCommandTests {
    static let commands: [TopicCommand] = [
        .purge(before: Sequence(7)), .purge(before: Sequence(.max)), .keep(newest: 0),
        .keep(newest: .max), .remove(Sequence(9)),
    ]

    @Test(arguments: [0, 1, 200])
    func `an import block of any length round-trips`(length: Int) throws {
        let command = TopicCommand.importBlock(Array(repeating: 7, count: length))
        #expect(try TopicCommand.decode(command.encoded) == command)
    }

    @Test(arguments: commands + [.erase(Sequence(12)), .eraseCopied(before: Sequence(4))])
    func `a command round-trips, and missing or extra bytes are rejected`(
        command: TopicCommand
    ) throws {
        let bytes = command.encoded
        #expect(try TopicCommand.decode(bytes) == command)
        for count in 0..<bytes.count {
            #expect(throws: CodecError.self) { try TopicCommand.decode(Array(bytes.prefix(count))) }
        }
        #expect(throws: CodecError.self) { try TopicCommand.decode(bytes + [0]) }
    }

    @Test(arguments: [0, 1, 200])
    func `a subject purge with any pattern round-trips`(length: Int) throws {
        let purge = SubjectPurge(
            pattern: Array(repeating: 0x61, count: length),
            before: Sequence(.max),
            keep: 3
        )
        let bytes = TopicCommand.purgeSubject(purge).encoded
        #expect(try TopicCommand.decode(bytes) == .purgeSubject(purge))
        for count in 0..<18 {
            #expect(throws: CodecError.self) { try TopicCommand.decode(Array(bytes.prefix(count))) }
        }
    }

    @Test(arguments: commands.dropLast())
    func `a purge target stays within the log`(command: TopicCommand) {
        var topic = TopicState(configuration: TopicConfiguration(name: "t", replicas: 1))
        #expect(topic.purge(command) == Sequence(1))
        #expect(!topic.mayTrim)
        // A peer may send a chunk with sequence 0, which must not cause a trap.
        var header = ChunkHeader()
        header.baseSequence = .zero
        topic.appended(Chunk.control(header))
        #expect(topic.purge(command) <= Sequence(1))
    }
}
