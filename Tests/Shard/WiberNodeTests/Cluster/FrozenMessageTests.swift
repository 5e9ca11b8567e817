import TestDisk
import Testing
import WiberBase
import WiberRaft
import WiberTopic

@testable import WiberReplica

@Suite("Frozen formats: the contents of frames")
struct FrozenMessageTests {
    @Test func `every Raft message has its recorded bytes`() throws {
        let (term, entry) = (Term(7), EntryID(index: LogIndex(5), term: Term(6)))
        let messages: [RaftMessage] = [
            .voteRequest(VoteRequest(term: term, last: entry, isPreVote: true)),
            .voteRequest(VoteRequest(term: term, last: entry, isTransfer: true)),
            .voteResponse(VoteResponse(term: term, isGranted: true)),
            .voteResponse(VoteResponse(term: term, isGranted: false, isPreVote: true)),
            .append(AppendRequest(term: term, previous: entry, commit: LogIndex(4), isProbe: true)),
            .appendResponse(
                AppendResponse(
                    term: term,
                    isRejected: true,
                    match: LogIndex(1),
                    verified: LogIndex(2),
                    refused: LogIndex(3),
                    hint: entry
                )
            ),
            .timeoutNow(term), .stepDown(term), .confirm(term, round: 8),
            .confirmed(term, round: 9),
        ]
        func decode(_ reader: inout ByteReader) throws -> RaftMessage {
            try RaftMessageCodec.decode(reader.bytes, group: .meta).0
        }
        let differences = try Recording.differences(
            of: "raft",
            messages,
            encode: { message, bytes in
                bytes.appendFields { RaftMessageCodec.encode(message, into: &$0) }
            },
            decode: decode
        )
        #expect(differences == [])
        let used = messages.map { message in
            var bytes: [UInt8] = []
            bytes.appendFields { RaftMessageCodec.encode(message, into: &$0) }
            return bytes[0]
        }
        #expect(Set(used) == Recording.tags(refusedAs: "message", input: { [$0] }, decode: decode))
    }

    @Test func `every command for a topic has its recorded bytes`() throws {
        let commands: [TopicCommand] = [
            .purge(before: Sequence(2)), .keep(newest: 3), .remove(Sequence(4)),
            .erase(Sequence(5)),
            .purgeSubject(SubjectPurge(pattern: Array("a.*".utf8), before: Sequence(6), keep: 7)),
            .importBlock([8]), .eraseCopied(before: Sequence(9)),
            .erasureStep(ErasureStep(.find, Sequence(10), argument: [11])),
        ]
        func decode(_ reader: inout ByteReader) throws -> TopicCommand {
            try TopicCommand.decode(Array(reader.bytes))
        }
        let differences = try Recording.differences(
            of: "command",
            commands,
            encode: { $1 += $0.encoded },
            decode: decode
        )
        #expect(differences == [])
        let known = Recording.tags(refusedAs: "command", input: { [1, $0] }, decode: decode)
        #expect(Set(commands.map { $0.encoded[1] }) == known)
    }
}
